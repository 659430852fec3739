package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/repair"
)

// Repaired is the result of Repair.
type Repaired = repair.Repaired

// Repair makes a profile with damaged or missing files usable, and keeps the damaged files. The next Run
// fetches the lost data that the cluster still has; see Client.Mend. If the device's keys are lost, Restore
// or Join adds it to the account again and keeps its messages.
//
// Errors: NotFound (no profile), an error for which IsBusy or IsDiskFull is true, *Locked, Internal.
func Repair(dir, password string) (Repaired, error) { return repair.Profile(dir, password) }

// Mend fetches the contacts, settings, conversations and groups of a repaired profile from the account's
// shared documents. It does nothing in other profiles. Run calls it automatically. Errors: Unavailable,
// ctx's.
func (c *Client) Mend(ctx context.Context) error { return c.docs.Mend(ctx) }
