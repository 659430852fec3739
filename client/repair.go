package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/repair"
)

// Repaired is the result of [Repair]. Its fields are:
//
//	Damaged   names of the damaged or missing files; empty: nothing was changed
//	Aside     the directory that they were moved to, or ""
//	Keys      the device's keys survived
//	Messages  the number of messages in the store
//	Lost      part of the store was unreadable
type Repaired = repair.Repaired

// Repair makes a profile with damaged or missing files usable, and keeps the damaged files. The next Run
// fetches the lost data that the cluster still has; see Client.CompleteRepair. If the device's keys are lost, Restore
// or Join adds it to the account again and keeps its messages.
//
// Errors: NotFound (no profile), an error for which IsBusy or IsDiskFull is true, *Locked, Internal.
func Repair(dir, password string) (Repaired, error) { return repair.Profile(dir, password) }

// CompleteRepair completes a [Repair] by downloading the contacts, settings, conversation list and group list again. It returns at once
// if no repair is pending. Run does the same in the background, so call it only to wait for the result. It needs Run.
// Errors: Unavailable, ctx's.
func (c *Client) CompleteRepair(ctx context.Context) error { return c.docs.Mend(ctx) }
