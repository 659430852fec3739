package webui

import (
	"errors"
	"net/url"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

// offerClusterLink asks whether the account should use a cluster link or an invitation, if that has anything new.
func (k *call) offerClusterLink(c *client.Client, link string) error {
	news, err := c.LinkNews(k.ctx, link)
	switch {
	case errors.Is(err, fault.Denied):
		return problem("You already have an account, and this link is for another server")
	case err != nil:
		return err
	case len(news.Addresses) == 0 && !news.Contact && news.Groups == 0 && !news.Admission && !news.NewAdmin:
		if !k.args.Has("used") { // it has just led to this account
			k.toast(k.T("You already have an account, so the link was not used"))
		}
		return nil
	}
	k.showDialog("cluster-link", url.Values{"link": {link}, "address": news.Addresses,
		"contact": {strconv.FormatBool(news.Contact)}, "groups": {strconv.Itoa(news.Groups)},
		"admission": {strconv.FormatBool(news.Admission)}, "admin": {strconv.FormatBool(news.NewAdmin)}})
	return nil
}

// pasteClusterLink is follow for a link that the user has entered in the settings.
func (k *call) pasteClusterLink() error {
	link, err := pasted.Link(k.args.Get("link"))
	if err != nil {
		return err
	}
	if !client.IsClusterLink(link) || client.IsDeviceLink(link) {
		return problem("Paste the whole link; it contains starling:cluster/ or starling:invite/")
	}
	return k.offerClusterLink(k.c, link)
}

// useClusterLink uses the link that the user has agreed to.
func (k *call) useClusterLink() error {
	if err := k.applyClusterLink(); err != nil {
		return err
	}
	if k.NewAppAddress() != "" {
		k.showDialog("move", nil)
		return nil
	}
	k.showDialog("", nil)
	k.toast(k.T("The link was used"))
	return nil
}

func (k *call) applyClusterLink() error {
	link := k.args.Get("link")
	if k.args.Get("admin") == "true" { // the dialog has warned of it
		defer k.srv.redraw()
		return k.svc.FollowNewLink(k.ctx, k.c, link)
	}
	if err := k.c.UpdateCluster(k.ctx, link); err != nil || !admission.IsLink(link) {
		return err
	}
	return k.acceptInvitation()
}

// acceptInvitation accepts an invitation, and opens a group that it has added.
func (k *call) acceptInvitation() error {
	before, err := k.c.Groups(k.ctx)
	if err != nil {
		return err
	}
	if _, err := perform(k, (*svc).AcceptInvite); err != nil {
		return err
	}
	after, err := k.c.Groups(k.ctx)
	if len(after) > len(before) {
		k.show(after[0].ID.String())
	}
	return err
}

// NewAppAddress returns the origin at which the cluster serves the web app, if this is a web app from another. Users
// must trust its host, so not every node can attract them.
func (k *call) NewAppAddress() (address string) {
	own := k.tab.srv.cfg.Origin
	link, err := directory.ParseLink(k.c.ClusterLink())
	if own == "" || err != nil {
		return ""
	}
	for _, node := range link.Bootstrap {
		app := directory.AppURL(node.ClientAddrs)
		if app == own {
			return ""
		}
		if address == "" && k.c.TrustsAppOf(node.NodeID) {
			address = app
		}
	}
	return address
}

// Moved reports whether the cluster has a new link.
func (p *page) Moved() bool { return p.c.ClusterFile().Successor != nil }

// MustMove reports whether this is a web app from an address that the cluster's new operator may not control.
func (p *page) MustMove() bool { return p.Moved() && p.NewAppAddress() != "" }

// LastOnline returns when the cluster last answered, or zero.
func (p *page) LastOnline() time.Time { return p.c.LastOnline() }

// LongOutage reports whether the cluster has not answered for so long that it may be lost.
func (p *page) LongOutage() bool { return !session.LostSince(p.c).IsZero() }
