package model

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

// This file holds the actions and rules for removals from a group that a restore undoes.

var (
	heldGroup      = groupParam(func(_ *group, v client.Group) bool { return len(v.Revived) > 0 })
	claimedAccount = accountParam(func(m *model, c *call, a *account) bool {
		return slices.ContainsFunc(m.groupOn(c.device, c.group).Claims, func(claim client.GroupClaim) bool { return claim.Account == a.id })
	})
)

// noteWitnesses records, before the cluster loses data, which devices know of each removal.
func (m *model) noteWitnesses() {
	for _, g := range m.groups {
		for _, d := range m.devices() {
			if d.Client == nil || d.gone() {
				continue
			}
			v := m.groupOn(d, g)
			for a, s := range g.members {
				listed := slices.ContainsFunc(v.Members, func(member client.GroupMember) bool { return member.Account == a.id })
				if len(v.Members) == 0 || listed || !s.removed.After(s.admitted) || v.Commits < s.commits {
					continue
				}
				if s.witnesses == nil {
					s.witnesses = map[*device]time.Time{}
				}
				s.witnesses[d] = time.Now()
			}
		}
	}
}

// knewOfRemoval reports whether x was written by a device that had seen the last removal of an account, and nobody has decided
// since that the account may read it.
func (s *membership) knewOfRemoval(x *message) bool {
	since, knew := s.witnesses[x.from]
	return knew && !x.scheduled && x.queued.After(since) && s.admitted.Before(since)
}

func sendAnyway(ctx context.Context, m *model, c *call) error {
	revived := m.groupOn(c.device, c.group).Revived
	if err := c.groupHandle().SendAnyway(ctx); err != nil {
		return err
	}
	for a, s := range c.group.members {
		if slices.Contains(revived, a.id) {
			delete(s.witnesses, c.device)
		}
	}
	return nil
}

func keepClaimed(ctx context.Context, _ *model, c *call) error {
	if err := c.groupHandle().Keep(ctx, c.account.id); err != nil {
		return err
	}
	s := c.group.member(c.account)
	s.witnesses = nil
	s.unknown = true // it may not know that it is a member
	s.possible.set(true)
	return nil
}

// answerClaims acts as an admin who believes a member that somebody was removed.
func (o *oracle) answerClaims() {
	for _, g := range o.groups {
		for _, d := range o.members {
			for _, claim := range o.views[d].groups[g].Claims {
				a := find(o.accounts, func(a *account) bool { return a.id == claim.Account })
				_ = o.operate(d.name+" removes "+a.name+" again", d, func(ctx context.Context) error { // the oracle finds a failure
					return d.Group(g.idIn(d.account)).Remove(ctx, a.id)
				})
			}
		}
	}
}
