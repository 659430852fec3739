package webui

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// OwnGroups returns the groups to which the account can invite.
func (p *page) OwnGroups() []person { return p.describeGroups(p.groupsWithAdminRole()) }

// OwnGroupsWith returns those of them that have an account as a member or an invitee.
func (p *page) OwnGroupsWith(account string) []person {
	return p.describeGroups(slices.DeleteFunc(p.groupsWithAdminRole(), func(g client.Group) bool {
		return !slices.ContainsFunc(g.Members, func(m client.GroupMember) bool { return m.Account.String() == account })
	}))
}

func (p *page) describeGroups(groups []client.Group) (out []person) {
	for _, g := range groups {
		var c chat
		p.describeChat(&c, client.Conversation{ID: g.ID.String(), Type: "group", Name: g.Name, Status: g.Status})
		out = append(out, person{ID: g.ID.String(), Name: c.Title, Avatar: c.Avatar})
	}
	return out
}

func (k *call) groupsWithAdminRole() (out []client.Group) {
	all, _ := k.c.Groups(k.ctx) // a failed store ends the process
	for _, g := range all {
		if g.Status == client.GroupJoined && g.Role == client.RoleAdmin {
			out = append(out, g)
		}
	}
	return out
}

// standingTimeout bounds the wait before the form opens. Without an answer, the finished link says whom it serves.
const standingTimeout = 2 * time.Second

// showInviteForm opens the form for an invitation, to the group in the arguments if there is one.
func (k *call) showInviteForm() error {
	ctx, cancel := context.WithTimeout(k.ctx, standingTimeout)
	defer cancel()
	args := url.Values{"group": {k.args.Get("peer")}}
	if s, err := k.c.Standing(ctx); err == nil {
		k.noteSteward(s.Steward)
		if !s.CanInvite {
			args.Set("members", "1")
		}
	}
	k.showDialog("invite-form", args)
	return nil
}

// invite makes an invitation, which also admits to the cluster if the operator allows that.
func (k *call) invite() error {
	k.args.Set("no_pseudonym", strconv.FormatBool(!k.args.Has("ask")))
	if !k.args.Has("groups") { // there are no messages to read
		k.args.Del("history")
	}
	made, err := perform(k, (*svc).CreateInvite)
	if fault.HasReason(err, reason.MayNotInvite) {
		k.args.Set("no_admission", "1")
		made, err = perform(k, (*svc).CreateInvite)
	}
	if err == nil {
		k.showDialog("invite", url.Values{"id": {made.ID}})
	}
	return err
}

// Invitations returns the account's open invitations to a group, or all if group is "".
func (p *page) Invitations(group string) ([]client.OpenInvitation, error) {
	all, err := p.c.Invitations(p.ctx)
	leadsThere := func(g client.InvitationGroup) bool { return g.ID.String() == group }
	return slices.DeleteFunc(all, func(i client.OpenInvitation) bool {
		return group != "" && !slices.ContainsFunc(i.Groups, leadsThere)
	}), err
}

// Invitation returns the open invitation with an ID, or nil.
func (p *page) Invitation(id string) (*client.OpenInvitation, error) {
	all, err := p.c.Invitations(p.ctx)
	for _, i := range all {
		if i.ID == id {
			return &i, nil
		}
	}
	return nil, err
}

// OtherLinks returns the valid links of a group that are not part of the account's invitations.
func (p *page) OtherLinks(g *client.Group) ([]client.GroupLink, error) {
	all, err := p.c.Invitations(p.ctx)
	own := map[uint64]bool{}
	for _, i := range all {
		for _, linked := range i.Groups {
			own[linked.Serial] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(g.Links), func(l client.GroupLink) bool {
		return own[l.Serial] || l.Expires.Before(p.Now)
	}), err
}

// LinksOf counts the valid links that a member has made to the open group.
func (p *page) LinksOf(member string) (int, error) {
	id, err := ident.ParseAccountID(member)
	if err != nil || p.Current == nil || p.Current.Group == nil {
		return 0, err
	}
	links, err := p.c.Group(p.Current.Group.ID).LinksOf(p.ctx, id)
	return len(links), err
}

// MakerOf returns the name of a link's maker, or "".
func (p *page) MakerOf(l client.GroupLink) string {
	if l.Maker == (ident.AccountID{}) {
		return ""
	}
	return p.Name(l.Maker)
}

// removeMember removes a member. A form leaves out a box that is not ticked, which the service would take for no answer.
func (k *call) removeMember() error {
	k.args.Set("keep_links", strconv.FormatBool(!k.args.Has("revoke_links")))
	return op((*svc).RemoveMembers)(k)
}

// AdminNames lists the admins of a group.
func (p *page) AdminNames(g *client.Group) string {
	var names []string
	for _, m := range g.Members {
		if m.Role == client.RoleAdmin {
			names = append(names, p.Name(m.Account))
		}
	}
	return p.joinNames(names)
}

// A caption is the description that a user's invitation gives of itself.
type caption struct {
	Inviter, Groups string // each can be empty
	Count           int    // of groups
	AsksPseudonym   bool
}

// Caption returns the caption of a link, or nil if it is not a user's invitation.
func (p *page) Caption(link string) *caption {
	l, err := admission.ParseLink(link)
	if err != nil || l.Token == nil {
		return nil
	}
	return &caption{Inviter: l.InviterName, Groups: p.joinNames(l.GroupNames), Count: len(l.Groups), AsksPseudonym: l.AsksPseudonym()}
}

func isUsersInvitation(link string) bool {
	l, err := admission.ParseLink(link)
	return err == nil && l.Token != nil
}

func (p *page) joinNames(names []string) string {
	var isolated []string
	for _, name := range names {
		isolated = append(isolated, p.language().Isolate(name))
	}
	return strings.Join(isolated, p.T(", #between the names in a list"))
}

// showStanding shows how the operator lists the account.
func (k *call) showStanding() error {
	s, err := perform(k, (*svc).InviteStatus)
	if errors.Is(err, fault.NotFound) {
		k.toast(k.T("Anyone can use this server, so its host keeps no labels"))
		return nil
	}
	if err == nil {
		k.showDialog("standing", url.Values{"label": {s.Label}, "invite": {strconv.FormatBool(s.CanInvite)}})
	}
	return err
}
