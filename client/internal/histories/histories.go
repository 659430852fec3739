// Package histories transfers an account's messages between its devices.
//
// A new device gets contacts and settings from the shared documents, but cannot decrypt earlier messages. The
// device that linked it therefore sends its own store (send.go) through a one-time mailbox, and the new
// device applies it while already in use (offers.go, receive.go, records.go). Its files follow the messages
// (files.go).
//
// A device can also miss messages later: they expire, or the account leaves their group. The devices therefore
// exchange summaries (reconcile.go), and send each other the records that differ in the same way as a history
// (repair.go), but none from before a device's limit (limit.go). Deletions pass that limit, at any age (deletions.go).
// Formats: docs/internals/formats, sections 7.5, 7.8 and 10.
//
// The package owns the rows of transfers. A job has a worker for each (workers.go).
package histories

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// PurposeHistory is the purpose of circuits to the one-time mailboxes of histories.
const PurposeHistory = "history"

// Histories sends and applies the histories of devices.
type Histories struct {
	Hooks      Hooks
	Added      notify.Broadcast // a history was planned or offered, or has begun to wait
	Summarized notify.Broadcast // another device's summary arrived

	core   *core.Core
	people *people.People
	convs  *conv.Conversations
	files  *attachments.Attachments
	in     *inbox.Inbox

	workers    sync.Map         // of *worker, by the key of attempts
	withhold   atomic.Bool      // do not send a history to newly linked devices automatically
	filesLimit atomic.Int64     // bytes of files sent with a history
	moved      notify.Broadcast // a transfer made progress
	stuck      sync.Map         // has the key of each outgoing transfer that waits for its receiver, or whose last attempt has failed
	prefetched atomic.Pointer[prefetched]

	reconciling chan struct{} // held during Reconcile
	receivedAt  atomic.Int64  // when an incoming transfer last began or made progress, in Unix milliseconds
}

// Resume counts the incoming transfers as moving, so that no summary asks for their records. Call it when the client starts.
func (c *Histories) Resume() { c.receivedAt.Store(int64(c.core.NowMS())) }

// New returns a Histories.
func New(c *core.Core, p *people.People, r *conv.Conversations, f *attachments.Attachments,
	in *inbox.Inbox) *Histories {
	h := &Histories{core: c, people: p, convs: r, files: f, in: in, reconciling: make(chan struct{}, 1)}
	h.LimitFiles(math.MaxInt64)
	return h
}

// boxOf returns the one-time mailbox of a history.
func (c *Histories) boxOf(m *history.Manifest) onetime.Box {
	return onetime.Box{Mailbox: m.Mailbox(), Key: m.MailboxKey(), Authority: m.Authority(),
		Purpose: PurposeHistory, TTL: c.core.KeepTTL()}
}

// Direction selects incoming or outgoing histories.
type Direction bool

// The directions.
const (
	Incoming Direction = false // received by this device
	Outgoing Direction = true  // sent by this device
)

// Withhold sets whether devices that this one links get no history automatically; Send still works. The setting
// lasts until the client is closed.
func (c *Histories) Withhold(keep bool) { c.withhold.Store(keep) }

// List returns this device's incoming and outgoing histories, including finished ones.
func (c *Histories) List(ctx context.Context) ([]core.Transfer, error) { return c.list(ctx, false) }

// list returns the transfers that are repairs, or those that are not.
func (c *Histories) list(ctx context.Context, repairs bool) (out []core.Transfer, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		for _, h := range tx.HistoriesOut() {
			m, err := history.DecodeManifest(h.Manifest)
			if err != nil {
				return err
			}
			if m.Repair == repairs {
				out = append(out, outTransfer(m, &h))
			}
		}
		for _, h := range tx.HistoriesIn() {
			m, err := history.DecodeManifest(h.Manifest)
			if err != nil {
				return err
			}
			if m.Repair == repairs {
				out = append(out, inTransfer(m, &h))
			}
		}
		return nil
	})
	return out, err
}

func outTransfer(m *history.Manifest, h *store.HistoryOut) core.Transfer {
	return core.Transfer{Device: m.To, Outgoing: true, Messages: h.Messages, Total: int(m.Messages),
		Files: h.Files, FilesTotal: int64(m.FileBytes), FilesLeft: int(m.FilesLeft),
		Done: h.Stage == store.HistoryDone, MadeAt: m.MadeAt.Time()}
}

func inTransfer(m *history.Manifest, h *store.HistoryIn) core.Transfer {
	return core.Transfer{Device: m.From, Messages: h.Messages, Total: int(m.Messages),
		Files: h.Files, FilesTotal: int64(m.FileBytes), FilesLeft: int(m.FilesLeft),
		Done: h.Stage >= stageTaken, MadeAt: m.MadeAt.Time()}
}

// Wait returns once every known history in the given direction has finished. It requires Run. Progress is
// reported by events of kind EventHistory.
func (c *Histories) Wait(ctx context.Context, way Direction) error { return c.wait(ctx, way, false) }

// repairPatience is how long WaitRepairs waits without progress.
const repairPatience = 10 * time.Second

// WaitRepairs is Wait for repairs. It also returns if they stand still, since nobody has asked for them.
func (c *Histories) WaitRepairs(ctx context.Context, way Direction) error {
	return c.wait(ctx, way, true)
}

func (c *Histories) wait(ctx context.Context, way Direction, repairs bool) error {
	outgoing := way == Outgoing
	for {
		moved := c.moved.Watch()
		all, err := c.list(ctx, repairs)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(all, func(t core.Transfer) bool { return t.Outgoing == outgoing && !t.Done }) {
			return nil
		}
		var stalled <-chan time.Time
		if repairs {
			stalled = time.After(repairPatience)
		}
		select {
		case <-moved:
		case <-stalled:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// transferMoved reports a transfer's progress. The user does not see repairs.
func (c *Histories) transferMoved(t core.Transfer, repair bool) {
	if !repair {
		c.core.Announce(core.Event{Kind: core.EventHistory, History: &t})
	}
	c.moved.Fire()
}

// overAge reports whether the mailboxes of m have expired.
func (c *Histories) overAge(m *history.Manifest) bool { return c.expiredSince(m.MadeAt) }

// expiredSince reports whether what was stored at a time has expired.
func (c *Histories) expiredSince(at unixms.Time) bool {
	return c.core.NowMS().Sub(at) > time.Duration(c.core.Net.Directory().AwayDays(at.Day()))*core.Day
}

// otherDevice returns another active device of the account.
func (c *Histories) otherDevice(op string, id ident.DeviceID) (d account.Device, err error) {
	if id == c.core.Keys.Device() {
		return d, fault.New(fault.Invalid, op, "the device is this one")
	}
	found := false
	c.core.Keys.Read(func(s *account.State) { d, found = core.FindDevice(s, id) })
	if !found {
		return d, fault.New(fault.NotFound, op, "the account has no device %s", id)
	}
	return d, nil
}

// NoteLost records that the device was recovered from the phrase alone, for EmitRecovered.
func (c *Histories) NoteLost() error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		MetaTellRecovered.Set(tx, true)
		c.core.LowerFloor(tx)
		return nil
	})
}

// EmitRecovered notifies the user, once, that a device recovered from the phrase lacks the earlier messages.
func (c *Histories) EmitRecovered() error {
	var tell bool
	err := c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		if tell = MetaTellRecovered.Get(tx); tell {
			MetaTellRecovered.Set(tx, false)
		}
		return nil
	})
	if err == nil && tell {
		c.core.Announce(core.Event{Kind: core.EventNotice,
			Text: "this account was recovered with its phrase: contacts and settings are restored, but " +
				"earlier messages cannot be fetched, because only the earlier devices could decrypt them",
			Reason: reason.Of(reason.HistoryLost)})
	}
	return err
}
