package service

import (
	"cmp"
	"context"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

func inviteMethods() []*Method {
	return []*Method{
		method("invite.create", (*Service).CreateInvite, document("invite", itself[sessionapi.Invite]),
			"Create a link that invites somebody to the cluster"),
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
	i, err := c.InviteToGroups(ctx, client.InviteOptions{Label: r.Label, Uses: r.Uses, For: life}, groups...)
	return sessionapi.Invite{ID: i.ID, Link: i.Link, WebLink: c.WebLink(i.Link), Uses: i.Uses,
		Until: i.Until.UnixMilli()}, s.sess.WrapError("create invitation", err)
}

// invitationGroups returns the IDs of the groups that the user has named.
func (s *Service) invitationGroups(ctx context.Context, names []string) (ids []ident.GroupID, err error) {
	for _, name := range names {
		c, err := s.sess.OpenSynced(ctx)
		if err != nil {
			return nil, err
		}
		g, err := s.find(c).Group(ctx, name)
		if err != nil {
			return nil, err
		}
		ids = append(ids, g.ID)
	}
	return ids, nil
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
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	if err := c.AcceptInvitation(ctx, r.Link); err != nil {
		return out, s.sess.WrapError("accept invitation", err)
	}
	s.lingerLater(c)
	return changed(c.Account(), "cluster %s admits this account", c.Account().ClusterName)
}

// AcceptNewLink follows the cluster to a new link, after asking if that changes its admin key.
func (s *Service) AcceptNewLink(ctx context.Context, r sessionapi.NewLinkRequest) (out Change[client.Account], err error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	news, err := c.LinkNews(ctx, r.Link)
	if err != nil {
		return out, s.sess.WrapError("accept link", err)
	}
	if news.NewAdmin {
		err := s.ui.Permit("Whoever made this link will run your cluster from now on. They can watch and block " +
			"your traffic, and could read the messages of anyone who uses a web app that they serve. " +
			"Did it come from an operator whom you trust?")
		if err != nil {
			return out, err
		}
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	if err := c.AcceptNewLink(ctx, r.Link); err != nil {
		return out, s.sess.WrapError("accept link", err)
	}
	return changed(c.Account(), "this device follows the new link of cluster %s", c.Account().ClusterName)
}
