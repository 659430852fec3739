package groupchat

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// isClearing reports whether e is the notice that an admin has cleared the mailbox.
func isClearing(e envelope.Envelope) bool {
	return e.Namespace == envelope.GroupNotice && !groups.IsNameList(e.Body)
}

// mayHaveMissed reports whether messages can have been dropped between the last that a device has read and batch.
// Only then is it worth a request.
func mayHaveMissed(last member.ReadMark, now unixms.Time, batch []envelope.Envelope) bool {
	if slices.ContainsFunc(batch, isClearing) {
		return true
	}
	i := slices.IndexFunc(batch, func(e envelope.Envelope) bool { return e.Namespace == envelope.GroupMail })
	// A day covers the difference between clocks.
	return i >= 0 && batch[i].Seq > last.Seq+1 && now.Sub(last.At) >= envelope.GivesWayAfter-member.Day
}

// checkDropped tells the user if the nodes have dropped messages that would have preceded those of batch.
func (w *worker) checkDropped(ctx context.Context, key member.SeedKey, batch []envelope.Envelope) error {
	var last member.ReadMark
	known := false
	if err := w.c.core.View(func(tx *store.Tx) error {
		last, known = member.MarkerRead.Note(tx, w.Group)
		last.At = max(last.At, member.LastCurrent(tx, w.Group))
		return tx.Err()
	}); err != nil {
		return core.WrapStoreError(err)
	}
	if !known || !mayHaveMissed(last, w.c.core.NowMS(), batch) {
		return nil
	}
	resp, _, err := w.c.member.Request(ctx, w.Group, key, envelope.Info{})
	if err != nil {
		return err
	}
	var dropped member.ReadMark
	dropped.Seq, dropped.At = resp.Results[0].Dropped()
	// Messages in batch may have been dropped since they were fetched.
	fetched := func(e envelope.Envelope) bool { return e.Seq == dropped.Seq }
	if dropped.Seq <= last.Seq || slices.ContainsFunc(batch, fetched) {
		return nil
	}
	return w.Update(func(tx *store.Tx, fx *core.Effects, g *member.Group) {
		if g.Opens() {
			member.MarkerRead.SetNote(tx, g.ID, store.Held, dropped)
			w.c.core.Doubt(tx, fx) // another device of the account may have them
			w.c.member.EmitNotice(tx, fx, g, "its mailbox was full: messages sent "+core.Period(last.At.Time(), dropped.At.Time())+
				" were dropped before this device fetched them, and may be missing",
				reason.Of(reason.GroupMessagesMissed, "from", last.At.Time(), "to", dropped.At.Time()))
		}
	})
}
