package client

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/docsync"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// SyncStatus is the synchronization state of the account's shared documents.
type SyncStatus struct {
	Documents []DocumentStatus
	Devices   []DeviceStatus
	// Queued is the number of messages that wait in this device's outbox.
	Queued int
	// Outgoing is like Queued, but also counts changes of messages, such as edits and reactions, and copies for own devices.
	Outgoing int
	// Digest is equal on devices that agree, and Digests shows in which parts others differ. See [SharedState].
	Digest  string
	Digests map[string]string
	// Failing lists the background jobs that have failed at least three times in a row.
	Failing []JobFailure
}

// JobFailure describes a background job that keeps failing. The client goes on trying.
type JobFailure struct {
	Job      string // such as "erase day keys"
	Attempts int
	Since    time.Time
	Cause    string // of the last attempt; it can contain text from a node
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
	Label  string
	This   bool
	Behind int  // of the changes that no snapshot contains yet
	Known  bool // the device has reported its position
}

// SyncStatus returns the local state of the documents. Call SyncToHeads first for current data.
func (c *Client) SyncStatus(ctx context.Context) (out SyncStatus, err error) {
	out.Digests, err = c.sharedDigests(ctx)
	if err != nil {
		return out, err
	}
	out.Digest = digestOf(out.Digests)
	var all []account.Device
	c.core.Keys.Read(func(s *account.State) { all = s.Devices() })
	me := c.core.Keys.Device()
	err = c.core.View(func(tx *store.Tx) error {
		out.Queued = tx.CountQueued(c.core.Me)
		out.Outgoing = len(tx.ChangesQueuedAfter(0))
		for _, d := range devicesync.Docs {
			out.Documents = append(out.Documents, DocumentStatus{Name: d.String(),
				Version: c.core.Docs(tx).Version(d), Pending: c.core.Docs(tx).Pending(d),
				MergedAt: docsync.MetaMerged.For(d.String()).Get(tx).Time()})
		}
		for _, f := range jobs.Failing(tx) {
			out.Failing = append(out.Failing, JobFailure{Job: f.Job, Attempts: f.Attempts, Since: f.Since.Time(), Cause: f.Cause})
		}
		for _, d := range all {
			s := DeviceStatus{ID: d.ID, Label: naming.Clean(d.Label), This: d.ID == me}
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
