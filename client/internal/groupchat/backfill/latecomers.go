package backfill

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

// A member who comes late to a continued cluster may have lost its invitation, whose slots open the group's first days. The
// others therefore keep those keys for as long as it can still come, and lend them.

// latecomerPatience is how long after its join a latecomer has to ask.
const latecomerPatience = 7 * member.Day

// NoteLatecomers records the awaited members that the commit after b has admitted.
func (c *Backfiller) NoteLatecomers(tx *store.Tx, g *member.Group, b member.Before) {
	if _, continued := c.StrandedPredecessor(tx, g.ID); !continued {
		return
	}
	for _, in := range b.Invites {
		for _, id := range in.Accounts() {
			if c.Standing(in.NotAfter) && g.State.Member(id) != nil && id != c.Core.Me {
				markerLatecomer.For(id).SetNote(tx, g.ID, c.After(latecomerPatience), groups.Day(member.InvitedAt(&in)))
			}
		}
	}
}

// FirstAwaitedDay returns the first day whose key a latecomer may need, or that of now.
func (c *Backfiller) FirstAwaitedDay(tx *store.Tx, g *member.Group, now time.Time) uint32 {
	first := groups.Day(now)
	if _, continued := c.StrandedPredecessor(tx, g.ID); !continued {
		return first
	}
	var invited []uint32
	for _, in := range g.State.Invites() {
		if c.Standing(in.NotAfter) {
			invited = append(invited, groups.Day(member.InvitedAt(&in)))
		}
	}
	for _, id := range markerLatecomer.Accounts(tx, g.ID) {
		if day, ok := markerLatecomer.For(id).Note(tx, g.ID); ok {
			invited = append(invited, day)
		}
	}
	// A member who never comes must not keep old keys alive.
	earliest := groups.Day(now.Add(-c.Core.LongKeep()))
	for _, day := range invited {
		if day >= earliest {
			first = min(first, day)
		}
	}
	return first
}

// isLatecomer reports whether an account has just joined as an awaited member, with keys that its newest recovery vouches for.
func (c *Backfiller) isLatecomer(tx *store.Tx, g *member.Group, id ident.AccountID) bool {
	m := g.State.Member(id)
	return m != nil && markerLatecomer.For(id).Has(tx, g.ID) && c.isVouched(tx, g, m)
}
