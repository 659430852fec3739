package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
)

// Repaired says what Repair found, and what it did.
type Repaired = core.Repaired

// Repair makes a profile usable whose files are damaged or gone, and keeps the damaged ones. What the cluster
// still has of what is lost comes with the next Run: see Client.Mend. A device whose keys are lost is no part
// of its account any more: Restore and Join make it one again, with the messages that are here.
//
// Errors: NotFound (there is no profile), an error for which IsBusy or IsDiskFull is true, *Locked, Internal.
func Repair(dir, password string) (Repaired, error) { return core.RepairProfile(dir, password) }

// Mend takes what a repaired profile has lost from the documents that the account's devices share: contacts,
// settings, conversations and groups, whose keys are asked for then. It does nothing in any other profile.
// Run does it by itself. Errors: Unavailable, ctx's.
func (c *Client) Mend(ctx context.Context) error { return c.docs.Mend(ctx) }
