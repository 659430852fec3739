package client

import (
	"context"

	"github.com/starling-swarm/starling/internal/ident"
)

// A GroupClaim is a member's statement that an account was removed before a restore of the cluster. Nothing proves it. The member's
// messages wait until an admin answers with [GroupHandle.Remove] or [GroupHandle.Keep].
type GroupClaim struct {
	By, Account ident.AccountID
}

// SendAnyway sends this device's waiting and later messages although the accounts in [Group.Revived] can read them. Errors:
// NotFound, Invalid (there are none).
func (g GroupHandle) SendAnyway(ctx context.Context) error { return g.c.groups.SendAnyway(ctx, g.id) }

// Keep answers a GroupClaim: the account stays, and all members send the messages that they held back. Errors: NotFound (the group,
// or the account is not in it), Denied (not an admin).
func (g GroupHandle) Keep(ctx context.Context, id ident.AccountID) error {
	return g.c.groups.Keep(ctx, g.id, id)
}
