package service

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

func inviteMethods() []*Method {
	return []*Method{
		method("invite.create", (*Service).CreateInvite, document("invite", itself[sessionapi.Invite]),
			"Create a link that invites somebody to the cluster"),
		method("invite.list", (*Service).ListInvites, document("invite.list", itself[sessionapi.InviteList]),
			"List your open invitations"),
		method("invite.revoke", (*Service).RevokeInvite, change(document("invite.revoked", itself[sessionapi.Invite])),
			"Withdraw one of your invitations"),
		method("invite.status", (*Service).InviteStatus, document("invite.status", itself[sessionapi.InviteStatus]),
			"Show how the operator lists this account, and whether it may invite"),
		method("invite.accept", (*Service).AcceptInvite, change(document("account", sessionapi.AccountOf)),
			"Admit this account to the cluster again"),
	}
}

// CreateInvite creates an invitation to the cluster.
func (s *Service) CreateInvite(ctx context.Context, r sessionapi.InviteRequest) (sessionapi.Invite, error) {
	life, err := parseSpan(s.param("for"), cmp.Or(r.For, "7d"))
	if err != nil {
		return sessionapi.Invite{}, err
	}
	c, err := s.sess.Online(ctx)
	if err != nil {
		return sessionapi.Invite{}, err
	}
	groups, err := s.invitationGroups(ctx, r.Groups)
	if err != nil {
		return sessionapi.Invite{}, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	o := client.InviteOptions{Label: r.Label, Uses: r.Uses, For: life, History: r.History, NoAdmission: r.NoAdmission}
	if !r.NoAdmission && !r.NoPseudonym {
		standing, err := c.Standing(ctx)
		if errors.Is(err, fault.Unavailable) {
			return sessionapi.Invite{}, s.sess.WrapError("create invitation", err)
		}
		o.AskPseudonym = standing.Steward // after any other error, the account is no steward
	}
	i, err := c.Invite(ctx, o, groups...)
	if err != nil {
		return sessionapi.Invite{}, s.sess.WrapError("create invitation", err)
	}
	s.lingerLater(c)
	return inviteOf(c, i), nil
}

func inviteOf(c *client.Client, i client.ClusterInvitation) sessionapi.Invite {
	return sessionapi.Invite{ID: i.ID, Link: i.Link, WebLink: c.WebLink(i.Link), Uses: i.Uses,
		Until: i.Until.UnixMilli(), Admits: i.Admits, AsksPseudonym: i.AsksPseudonym}
}

// ListInvites returns the account's open invitations.
func (s *Service) ListInvites(ctx context.Context, _ sessionapi.NoParams) (sessionapi.InviteList, error) {
	out := sessionapi.InviteList{Invites: []sessionapi.OpenInvite{}}
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return out, err
	}
	all, err := c.Invitations(ctx)
	for _, i := range all {
		row := sessionapi.OpenInvite{Invite: inviteOf(c, i.ClusterInvitation), Label: i.Label, Used: i.Used,
			Groups: []sessionapi.InviteGroup{}, State: "open"}
		if i.Withdrawn {
			row.State = "withdrawing"
		} else if i.Outdated {
			row.State = "outdated"
		}
		for _, g := range i.Groups {
			row.Groups = append(row.Groups, sessionapi.InviteGroup{GroupID: g.ID.String(), Name: g.Name})
		}
		out.Invites = append(out.Invites, row)
	}
	return out, err
}

// RevokeInvite withdraws one of the account's invitations.
func (s *Service) RevokeInvite(ctx context.Context, r sessionapi.RevokeInviteRequest) (out Change[sessionapi.Invite], err error) {
	const op = "withdraw invitation"
	c, err := s.sess.OnlineToSend(ctx) // a sync would first admit those who wait with the link
	if err != nil {
		return out, err
	}
	i, err := findInvitation(ctx, c, r.ID)
	if errors.Is(err, fault.NotFound) { // another device may have made it
		if _, err := s.sess.OpenSynced(ctx); err != nil {
			return out, err
		}
		i, err = findInvitation(ctx, c, r.ID)
	}
	if err != nil {
		return out, cli.Fail(op, err, "sessionctl invite list")
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	if err := c.WithdrawInvitation(ctx, i.ID); err != nil {
		return out, s.sess.WrapError(op, err)
	}
	s.lingerLater(c)
	return changed(inviteOf(c, i), "invitation %s is withdrawn", i.ID)
}

// findInvitation returns the open invitation with a label or, if there is none, with a prefix of its ID.
func findInvitation(ctx context.Context, c *client.Client, typed string) (none client.ClusterInvitation, err error) {
	all, err := c.Invitations(ctx)
	if err != nil {
		return none, err
	}
	typed = strings.TrimSpace(typed)
	found := slices.DeleteFunc(slices.Clone(all), func(i client.OpenInvitation) bool { return !strings.EqualFold(i.Label, typed) })
	if len(found) == 0 {
		found = slices.DeleteFunc(all, func(i client.OpenInvitation) bool { return !strings.HasPrefix(i.ID, strings.ToLower(typed)) })
	}
	switch {
	case len(found) == 0 || typed == "":
		return none, fault.New(fault.NotFound, "", "no open invitation matches %.40q", typed)
	case len(found) > 1:
		return none, fault.New(fault.Invalid, "", "%d invitations match %.40q: give the ID", len(found), typed)
	}
	return found[0].ClusterInvitation, nil
}

// invitationGroups returns the IDs of the groups that the user has named.
func (s *Service) invitationGroups(ctx context.Context, names []string) (ids []ident.GroupID, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	c, err := s.sess.OpenSynced(ctx)
	if err != nil {
		return nil, err
	}
	return refs.List(ctx, s.find(c), names, func(ctx context.Context, name string) (ident.GroupID, error) {
		g, err := s.find(c).Group(ctx, name)
		return g.ID, err
	})
}

// InviteStatus asks the cluster for the account's entry in the list of users.
func (s *Service) InviteStatus(ctx context.Context, _ sessionapi.NoParams) (sessionapi.InviteStatus, error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return sessionapi.InviteStatus{}, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	standing, err := c.Standing(ctx)
	return sessionapi.InviteStatus(standing), s.sess.WrapError("ask the cluster", err)
}

// AcceptInvite admits the account by an invitation.
func (s *Service) AcceptInvite(ctx context.Context,
	r sessionapi.AcceptInviteRequest) (out Change[client.Account],
	err error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	if news, err := c.LinkNews(ctx, r.Link); err == nil && news.NewAdmin {
		return s.AcceptNewLink(ctx, sessionapi.NewLinkRequest(r))
	}
	if err := s.redeem(ctx, c, r.Link); err != nil {
		return out, err
	}
	s.lingerLater(c)
	return changed(c.Account(), "cluster %s admits this account", c.Account().ClusterName)
}

// redeem accepts an invitation of the cluster that the device follows.
func (s *Service) redeem(ctx context.Context, c *client.Client, link string) error {
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	if news, err := c.LinkNews(ctx, link); err == nil && (news.Contact || news.Groups > 0) {
		// An account that the cluster refuses cannot check, and must go on.
		if err := c.CheckInvitation(ctx, link); errors.Is(err, fault.NotFound) {
			return s.sess.WrapError("accept invitation", err)
		}
	}
	return s.sess.WrapError("accept invitation", c.AcceptInvitation(ctx, link))
}
