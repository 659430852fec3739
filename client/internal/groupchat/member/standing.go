package member

import (
	"time"

	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The members of a predecessor get standing invitations to its successor, which do not expire. The successor's log
// therefore tells every admin whom the group awaits, for as long as they stay away.

// StandingLife is the lifetime of a standing invitation.
const StandingLife = 100 * 365 * Day

// leastStanding is the remaining lifetime that tells a standing invitation from any other.
const leastStanding = 10 * 365 * Day

// StandingAfter returns the time after which only standing invitations expire.
func (c *Engine) StandingAfter() unixms.Time { return c.Core.NowMS().Add(leastStanding) }

// Standing reports whether an invitation is a standing one.
func (c *Engine) Standing(notAfter unixms.Time) bool { return notAfter > c.StandingAfter() }

// StandingInvite returns the standing invitation of an account, or nil.
func (c *Engine) StandingInvite(g *Group, id ident.AccountID) *groups.Invite {
	if in := g.OpenInvite(id); in != nil && c.Standing(in.NotAfter) {
		return in
	}
	return nil
}

// StandingGuests returns the accounts that have a standing invitation.
func (c *Engine) StandingGuests(s *groups.State) (out []ident.AccountID) {
	for _, in := range s.Invites() {
		if c.Standing(in.NotAfter) {
			out = append(out, in.Accounts()...)
		}
	}
	return out
}

// InvitedAt returns when a standing invitation was made.
func InvitedAt(in *groups.Invite) time.Time { return in.NotAfter.Time().Add(-StandingLife) }
