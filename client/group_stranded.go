package client

import (
	"time"

	"github.com/starling-swarm/starling/internal/ident"
)

// Offered reports whether the group is stranded, and a member's continuation of it awaits the user's answer.
func (g Group) Offered() bool {
	return g.Stranded != nil && g.Stranded.OfferedBy != ident.AccountID{}
}

// CanContinue reports whether the group is stranded, and this account may continue it with [GroupHandle.TakeOver].
func (g Group) CanContinue(now time.Time) bool {
	return g.Stranded != nil && g.Status == GroupJoined && (g.Role == RoleAdmin || !now.Before(g.Stranded.MembersFrom))
}
