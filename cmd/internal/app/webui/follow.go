package webui

import (
	"cmp"
	"context"
	"net/url"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

// Anybody can send a link, and any site can open one. A link therefore only leads to a screen that says what it does,
// and a button on that screen does it.

var errBusy = problem("The link was not used; finish this step or go back, and then open it again")

// follow handles a link with which the app was opened. Unlike the profileActions, it interrupts nothing.
func (s *Server) follow(k *call) error {
	link, err := pasted.Link(k.args.Get("link"))
	if err != nil {
		return err
	}
	if !s.takes(link) { // another action may hold the lock for as long as it waits for a device
		return errBusy
	}
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	switch hasAccount := s.cfg.Session.Client != nil; {
	case !s.takes(link):
		return errBusy
	case !hasAccount && opensChat(link):
		return problem("This link leads to a chat; set up your account first, and then open it again")
	case !hasAccount:
		err := s.chooseCluster(&call{ctx: k.ctx, args: url.Values{"link": {link}}})
		if inBrowser && isUnanswered(err) {
			k.tab.tell("link-unanswered", nil) // the page keeps the link, and tries again
		}
		return err
	case client.IsDeviceLink(link):
		return problem("This device already has an account, so it cannot be linked to another")
	case client.IsClusterLink(link):
		return k.offerClusterLink(s.cfg.Session.Client, link)
	case opensChat(link):
		k.showDialog("link", url.Values{"link": {link}})
	default:
		return problem("That is not a Starling link")
	}
	return nil
}

// takes reports whether a link can be followed now: the profile is open, or its setup has not begun. A cluster's link does not
// replace an invitation, whose contact and groups would be lost.
func (s *Server) takes(link string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	invited := s.start.Step == "choose" && s.start.config.Invitation != "" && s.start.Refusal == nil
	if invited && !admission.IsLink(link) && !client.IsDeviceLink(link) && client.IsClusterLink(link) {
		return false
	}
	return s.account != nil || s.start.Step == "cluster" || s.start.Step == "choose" || s.start.Step == "moved"
}

// showOffer asks whether to use a device link. Nothing is sent meanwhile.
func (s *Server) showOffer(link string) error {
	if !refs.IsLink(link) {
		return errBrokenLink
	}
	s.setStart(func(st *start) {
		st.Back = "cluster"
		if st.Step == "choose" {
			st.Back = "choose"
		}
		st.Step, st.Offer = "offer", link
	})
	return nil
}

// acceptOffer uses the device link that the user has agreed to.
func (s *Server) acceptOffer(k *call) error {
	s.mu.Lock()
	shown := s.start
	s.mu.Unlock()
	if shown.Step != "offer" || shown.Offer != k.args.Get("link") {
		return problem("The link was not used; open it again")
	}
	paired, err := s.cfg.Session.ConfigFor(k.ctx, shown.Offer)
	if err != nil {
		return err
	}
	// The other screens must not inherit the link if the user goes back.
	plain := paired
	plain.DeviceLink = ""
	s.setStart(func(st *start) { st.config, st.Cluster, st.Back = plain, plain.Cluster.Name, "cluster" })
	return s.makeAccount(func(ctx context.Context, _ client.Config) error { return s.join(ctx, paired) })
}

// Invitation returns the link with which the account is to be created, or "".
func (st start) Invitation() string { return st.config.Invitation }

// Link returns the Invitation, or else the link of the chosen cluster.
func (st start) Link() string { return cmp.Or(st.config.Invitation, st.config.Cluster.Link().String()) }

// acceptLink joins the group or opens the chat of a link that the user has agreed to.
func (k *call) acceptLink() error {
	link := k.args.Get("link")
	if !refs.IsGroupLink(link) {
		return k.writeTo(link)
	}
	g, err := k.svc.JoinGroup(k.ctx, sessionapi.GroupJoinRequest{Link: link})
	if err == nil {
		k.show(g.ID.String())
	}
	return err
}
