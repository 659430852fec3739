package client

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// LinksOf returns the group's valid links that some members have made. If one of them is another admin, that includes the links
// whose maker is not known. Errors: NotFound.
func (g GroupHandle) LinksOf(ctx context.Context, members ...ident.AccountID) ([]GroupLink, error) {
	group, err := g.Get(ctx)
	if err != nil {
		return nil, err
	}
	records, err := g.c.invitationRecords()
	if err != nil {
		return nil, err
	}
	otherAdmin := slices.ContainsFunc(group.Members, func(m GroupMember) bool {
		return m.Role == RoleAdmin && m.Account != g.c.core.Me && slices.Contains(members, m.Account)
	})
	var links []GroupLink
	for _, l := range group.Links {
		if l.Maker == (ident.AccountID{}) && slices.ContainsFunc(records, func(r invitationRecord) bool { return r.has(l.Serial) }) {
			l.Maker = g.c.core.Me
		}
		theirs := slices.Contains(members, l.Maker) || (otherAdmin && l.Maker == ident.AccountID{})
		if theirs && l.Expires.After(g.c.core.Net.Now()) {
			links = append(links, l)
		}
	}
	return links, nil
}

// RevokeLink closes a link. In a public group it also starts a new generation, so that holders of the link
// can read no further. If the link is part of another admin's invitation to the cluster, a modified client can create an account
// with that until a device of that admin runs, or the operator revokes it. It needs Run. Errors: Denied (not an admin), NotFound.
func (g GroupHandle) RevokeLink(ctx context.Context, serial uint64) error {
	if err := g.c.groups.RevokeLink(ctx, g.id, serial); err != nil {
		return err
	}
	g.c.closeInvitationsWith(ctx, serial)
	return nil
}

// Leave leaves the group. An admin then starts a new generation. The links that this account has made to the group end, so tell
// the user first: see LinksOf. If it is no admin any more, they end when an admin is next online. If the other admins leave at the
// same time, a member becomes an admin. It needs Run. Errors: Denied for the last admin.
func (g GroupHandle) Leave(ctx context.Context) error {
	links, err := g.LinksOf(ctx, g.c.core.Me)
	if err != nil {
		return err
	}
	var serials []uint64
	for _, l := range links {
		serials = append(serials, l.Serial)
	}
	if err := g.c.groups.Leave(ctx, g.id, serials...); err != nil {
		return err
	}
	g.c.closeInvitationsWith(ctx, serials...)
	return nil
}

// revokeOwnLinks closes the links that this admin has made.
func (g GroupHandle) revokeOwnLinks(ctx context.Context) error {
	links, err := g.LinksOf(ctx, g.c.core.Me)
	if err != nil {
		return err
	}
	for _, l := range links {
		if err := g.c.groups.RevokeLink(ctx, g.id, l.Serial); err != nil && !errors.Is(err, fault.NotFound) {
			return err
		}
	}
	return nil
}
