package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
)

// NewLink is a link that was just created.
type NewLink struct {
	Group client.Group
	Link  client.GroupLink
}

// CreateLink creates a link for joining a group.
func (s *Service) CreateLink(ctx context.Context, r sessionapi.GroupLinkRequest) (out NewLink, err error) {
	life, err := parseSpan(s.param("expires"), cmp.Or(r.Expires, "7d"))
	if err != nil {
		return out, err
	}
	if life > groups.LinkLife {
		return out, s.usage("{expires} %s: a link is valid for 30d at most", r.Expires)
	}
	s.focusOnGroup(r.Group)
	c, err := s.sess.OpenSynced(ctx)
	if err != nil {
		return out, err
	}
	if out.Group, err = s.find(c).Group(ctx, r.Group); err != nil {
		return out, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	defer s.ui.Waiting("creating the link")()
	s.awaitTime(ctx, c)
	out.Link, err = c.Group(out.Group.ID).CreateLink(ctx, s.now().Add(life), cmp.Or(r.Uses, 1), r.History)
	switch {
	case errors.Is(err, fault.Limited):
		return out, cli.Fail("group link", err, s.groupHint("link list", out.Group, "   # then revoke one"))
	case err != nil:
		return out, s.groupError("group link", out.Group, err)
	}
	return out, nil
}

// RevokeLink revokes one link of a group, or all of them.
func (s *Service) RevokeLink(ctx context.Context, r sessionapi.GroupLinkRevokeRequest) (GroupChange, error) {
	if r.All == (r.Number != "") {
		return GroupChange{}, s.usage("group link revoke: want either NUMBER or {all}")
	}
	return s.changeGroup(ctx, "group link revoke", r.Group,
		func(ctx context.Context, h client.GroupHandle, g client.Group) (string, error) {
			links := slices.DeleteFunc(slices.Clone(g.Links), func(l client.GroupLink) bool {
				return !strings.HasPrefix(fmt.Sprint(l.Serial), r.Number)
			})
			switch number := render.Printable(r.Number); {
			case r.All:
			case len(links) == 0:
				return "", cli.Fail("group link revoke",
					fault.New(fault.NotFound, "", "no open link begins with %s", number),
					s.groupHint("link list", g, ""))
			case len(links) > 1:
				return "", cli.Usage("link %s is ambiguous: %d links match", number, len(links))
			}
			if err := s.revokeLinks(ctx, h, links); err != nil {
				return "", err
			}
			summary := render.Count(len(links), "link") + " of " + refs.SayGroup(g) + " revoked"
			if len(links) == 1 {
				summary = "link " + view.ShortSerial(links[0].Serial) + " is revoked"
			}
			if g.Form == client.GroupPublic && len(links) > 0 {
				summary += ", and all members have new keys"
			}
			return summary, nil
		})
}

// revokeLinks revokes links. It warns that another admin's link may still admit users to the cluster.
func (s *Service) revokeLinks(ctx context.Context, h client.GroupHandle, links []client.GroupLink) error {
	for _, l := range links {
		// NotFound means that another admin has revoked it.
		if err := h.RevokeLink(ctx, l.Serial); err != nil && !errors.Is(err, fault.NotFound) {
			return err
		}
	}
	c := s.sess.Client
	if c.InviteOnly() && slices.ContainsFunc(links, func(l client.GroupLink) bool { return l.Maker != c.Account().ID }) {
		s.warn(reason.Of(reason.RevokedLinkAdmits), "if another admin's link was an invitation to the cluster, a modified "+
			"client can still create an account with it, but not join the group. That ends when a device of its maker is "+
			"online, or when the operator runs: swarmd invite revoke ID")
	}
	return nil
}

// linksOf returns the valid links to a group that some members have made, or this account if none is named.
func (s *Service) linksOf(ctx context.Context, group string, members ...string) ([]client.GroupLink, error) {
	s.focusOnGroup(group)
	c, err := s.sess.OpenSynced(ctx)
	if err != nil {
		return nil, err
	}
	g, err := s.find(c).Group(ctx, group)
	if err != nil {
		return nil, err
	}
	if len(members) == 0 {
		return c.Group(g.ID).LinksOf(ctx, c.Account().ID)
	}
	ids, err := s.find(c).Members(ctx, g, members)
	if err != nil || g.Role != client.RoleAdmin {
		return nil, err
	}
	return c.Group(g.ID).LinksOf(ctx, ids...)
}
