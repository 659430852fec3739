package client

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
)

// SyncStatus is the synchronization state of the account's shared documents.
type SyncStatus struct {
	Documents []DocumentStatus
	Devices   []DeviceStatus
	// Digest is equal on devices that agree, and Digests shows in which parts others differ. See [SharedState].
	Digest  string
	Digests map[string]string
}

// DocumentStatus is one document on this device.
type DocumentStatus struct {
	Name     string
	Version  string // equal on devices with the same contents; "": empty
	Pending  int    // changes that wait to be stored
	MergedAt time.Time
}

// DeviceStatus reports how many changes a device has not applied yet.
type DeviceStatus struct {
	ID     ident.DeviceID
	This   bool
	Behind int  // of the changes that no snapshot contains yet
	Known  bool // the device has reported its position
}

// SyncStatus returns the local state of the documents. Call SyncToHeads first for current data.
func (c *Client) SyncStatus(ctx context.Context) (out SyncStatus, err error) {
	shared, err := c.SharedState(ctx)
	if err != nil {
		return out, err
	}
	out.Digests = shared.Digests()
	out.Digest = digestOf(out.Digests)
	var all []account.Device
	c.core.Keys.Read(func(s *account.State) { all = s.Devices() })
	me := c.core.Keys.Device()
	err = c.core.View(func(tx *store.Tx) error {
		for _, d := range devicesync.Docs {
			out.Documents = append(out.Documents, DocumentStatus{Name: d.String(),
				Version: c.core.Docs(tx).Version(d), Pending: c.core.Docs(tx).Pending(d),
				MergedAt: docsync.MetaMerged.For(d.String()).Get(tx).Time()})
		}
		for _, d := range all {
			s := DeviceStatus{ID: d.ID, This: d.ID == me}
			if s.This {
				s.Known = true // it cannot know of changes that it has not applied
			} else if at := devices.MetaFetchedBy.For(d.ID.String()).Get(tx); at > 0 {
				s.Known, s.Behind = true, tx.CountDeltasSince(at)
			}
			out.Devices = append(out.Devices, s)
		}
		return tx.Err()
	})
	return out, err
}

// FlushDocuments returns once all document changes are stored. It needs Run. Errors: Unavailable as soon as the cluster
// is found unreachable; ctx's.
func (c *Client) FlushDocuments(ctx context.Context) error {
	if err := c.core.WaitOnline(ctx); err != nil {
		return err
	}
	return c.docs.Flush(ctx)
}

// Flush returns once all due messages, document changes and group changes are stored. Copies and receipts
// that are deliberately delayed may remain, and so may messages for accounts and groups that have yet to come to a
// continued cluster. Errors: as for FlushDocuments.
func (c *Client) Flush(ctx context.Context) error {
	if err := c.core.WaitOnline(ctx); err != nil {
		return err
	}
	if err := c.storeLostDataNow(ctx); err != nil {
		return err
	}
	for {
		gone, moved, changed := c.out.Removed.Watch(), c.groups.Moved.Watch(), c.core.Link.Changed.Watch()
		busy := 0
		err := c.core.View(func(tx *store.Tx) error {
			busy = c.countDeliverable(tx) + c.core.Docs(tx).Dirty() + c.groups.CountBusy(tx)
			return nil
		})
		if err != nil {
			return err
		}
		if busy == 0 {
			c.push.Flush(ctx)
			return nil
		}
		if _, cause := c.core.Link.Get(); cause != nil {
			return cause
		}
		select {
		case <-gone:
		case <-moved:
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// countDeliverable returns the number of deliveries that Flush waits for.
func (c *Client) countDeliverable(tx *store.Tx) int {
	now := c.core.NowMS()
	n := tx.CountDeliveries(now) - c.out.CountAbsent(tx, now)
	if c.core.ContinuedAt() != 0 {
		n -= c.groups.CountAwaitingAdmission(tx)
	}
	return max(n, 0)
}
