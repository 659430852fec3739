package groupchat

import (
	"context"
	"crypto/rand"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// In a full mailbox, messages that are older than a week give way to new ones. If there are none, new messages wait
// until an admin clears the mailbox. Nodes remember the newest message that they dropped in either way, and a device
// compares it with the last one that it has read.

const fullNotice = "the last week's messages fill its mailbox, so new ones wait. An admin can remove whoever sent " +
	"too much, and clear the mailbox"

// noteRoom records whether the outcome of a store shows a full mailbox, and tells the user when it has become so.
func (c *Groups) noteRoom(id ident.GroupID, outcome error) error {
	refusal, _ := errors.AsType[*fault.Error](outcome)
	full := refusal != nil && refusal.Kind == fault.Limited && strings.HasPrefix(refusal.Detail, envelope.FullMailbox)
	if outcome != nil && !full {
		return nil
	}
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.get(tx, id)
		switch {
		case err != nil:
			return orNoGroup(err)
		case full && !markerFull.Has(tx, id):
			markerFull.Set(tx, id, store.Held)
			c.emitNotice(fx, g, fullNotice, reason.Of(reason.GroupFull))
		case !full && markerFull.Has(tx, id) && !tx.HasPostponed(id.Key(), unixms.Of(fx.Now)): // a short message may have fit
			markerFull.Drop(tx, id)
			c.changed(fx, id)
		}
		return tx.Err()
	})
}

// ClearMailbox deletes all of a group's messages from the nodes. It selects none by their sender, which would show
// the nodes that those have the same one. It needs Run. Errors: Denied (not an admin), Unavailable.
func (c *Groups) ClearMailbox(ctx context.Context, id ident.GroupID) error {
	if err := c.core.WaitOnline(ctx); err != nil {
		return err
	}
	id = c.newest(id)
	all := envelope.DeleteBefore{Namespace: envelope.GroupMail, Before: math.MaxInt64}
	for range core.MaxDeleteRounds {
		key, err := c.adminKeyAtHead(ctx, id)
		if err != nil {
			return err
		}
		// The notice makes members send what is waiting, and look for what they have missed.
		notice := envelope.Store{Namespace: envelope.GroupNotice, TTL: c.core.LongTTL(), Body: []byte(rand.Text())}
		resp, _, err := c.request(ctx, id, key, all, notice)
		if !core.Superseded(err) && (err != nil || !resp.Results[0].More) {
			return err
		}
	}
	return fault.New(fault.Unavailable, "clear group's mailbox", "messages keep arriving: remove their sender first")
}

// adminKeyAtHead returns the admin key once this device has all of the group's messages.
func (c *Groups) adminKeyAtHead(ctx context.Context, id ident.GroupID) (key seedKey, err error) {
	load := func(tx *store.Tx) error {
		g, err := c.get(tx, id)
		if err != nil {
			return err
		}
		if !g.admin() {
			return fault.New(fault.Denied, "clear group's mailbox",
				"this account is not an admin of the group: ask an admin").Because(reason.NotAdmin)
		}
		key.seed, _ = g.state.AdminKey()
		return nil
	}
	if err := c.core.View(load); err != nil {
		return key, err
	}
	if err := c.catchUp(ctx, id); err != nil {
		return key, err
	}
	err = c.core.View(load)
	return key, err
}

// cleared sends the messages that were waiting for room.
func (c *Groups) cleared(tx *store.Tx, fx *core.Effects, id ident.GroupID) {
	if markerFull.Has(tx, id) {
		markerFull.Drop(tx, id)
		c.out.RetryAll(tx, id.Key(), unixms.Of(fx.Now))
		c.changed(fx, id)
	}
}

// readMark is the position up to which a device has read a group's messages, or knows that they are gone.
type readMark struct {
	Seq envelope.Seq
	At  unixms.Time
}

// mayHaveMissed reports whether messages can have been dropped between the last that a device has read and batch.
// Only then is it worth a request.
func mayHaveMissed(last readMark, now unixms.Time, batch []envelope.Envelope) bool {
	if slices.ContainsFunc(batch, func(e envelope.Envelope) bool { return e.Namespace == envelope.GroupNotice }) {
		return true
	}
	i := slices.IndexFunc(batch, func(e envelope.Envelope) bool { return e.Namespace == envelope.GroupMail })
	// A day covers the difference between clocks.
	return i >= 0 && batch[i].Seq > last.Seq+1 && now.Sub(last.At) >= envelope.GivesWayAfter-groupDay
}

// checkDropped tells the user if the nodes have dropped messages that would have preceded those of batch.
func (w *worker) checkDropped(ctx context.Context, key seedKey, batch []envelope.Envelope) error {
	var last readMark
	known := false
	if err := w.c.core.View(func(tx *store.Tx) error {
		last, known = markerRead.Note(tx, w.id)
		last.At = max(last.At, lastCurrent(tx, w.id))
		return tx.Err()
	}); err != nil {
		return core.WrapStoreError(err)
	}
	if !known || !mayHaveMissed(last, w.c.core.NowMS(), batch) {
		return nil
	}
	resp, _, err := w.c.request(ctx, w.id, key, envelope.Info{})
	if err != nil {
		return err
	}
	var dropped readMark
	dropped.Seq, dropped.At = resp.Results[0].Dropped()
	// Messages in batch may have been dropped since they were fetched.
	fetched := func(e envelope.Envelope) bool { return e.Seq == dropped.Seq }
	if dropped.Seq <= last.Seq || slices.ContainsFunc(batch, fetched) {
		return nil
	}
	return w.note(func(tx *store.Tx, fx *core.Effects, g *group) {
		if g.opens() {
			markerRead.SetNote(tx, g.ID, store.Held, dropped)
			w.c.emitNotice(fx, g, "its mailbox was full: messages sent "+core.Period(last.At.Time(), dropped.At.Time())+
				" were dropped before this device fetched them, and may be missing",
				reason.Of(reason.GroupMessagesMissed, "from", last.At.Time(), "to", dropped.At.Time()))
		}
	})
}
