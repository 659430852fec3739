package client

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
)

// GroupAdvice lists what an admin should do with [GroupHandle.SetRole] so that a group has two active admins. A sole admin
// returns to her group with the recovery phrase alone. Once there is another admin, she depends on that one to readmit her.
type GroupAdvice struct {
	// SecondAdmin is set for the sole admin of five or more members, until the account has promoted or demoted an admin, or
	// has called [GroupHandle.DismissAdvice].
	SecondAdmin bool
	// Inactive lists the other admins if none of them has made a commit or changed their key for 30 days. Promote an active
	// member, or demote them. Each device publishes this once as an EventNotice.
	Inactive      []ident.AccountID
	InactiveSince time.Time // when the last of them was active; zero without Inactive
	// Former lists the members who lost the role of admin with their keys, for 30 days after their readmission. Anyone with
	// their recovery phrase could have returned in their place.
	Former []ident.AccountID
}

// DismissAdvice clears SecondAdmin and Former of the group's GroupAdvice, on all devices of the account. Errors: NotFound,
// Denied (not an admin).
func (g GroupHandle) DismissAdvice(ctx context.Context) error {
	return g.c.groups.DismissAdvice(ctx, g.id)
}
