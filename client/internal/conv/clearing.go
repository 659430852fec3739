package conv

import (
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A clearing ends at the newest message that its device had, so no clock decides what it covers. It spares a message that
// was still in an outbox then, unless a removal names that.

// A clearing holds the bounds of the cleared part of a conversation. The zero value covers nothing.
type clearing struct {
	seq  envelope.Seq // the mailbox position up to which it covers the messages of others
	upTo unixms.Time  // the date up to which it covers own messages
	when unixms.Time  // its own time, which ends notices, and bounds what a false seq can cover
}

func (c *Conversations) clearingOf(tx *store.Tx, conversation string) clearing {
	docs, subject := c.core.Docs(tx), SubjectOf(conversation)
	upTo := unixms.Time(docs.Number(devicesync.ConvClearedAt, subject))
	return clearing{
		seq:  envelope.Seq(docs.Number(devicesync.ConvClearedSeq, subject)),
		upTo: upTo,
		when: max(upTo, unixms.Time(docs.Number(devicesync.ConvClearedWhen, subject))),
	}
}

// ClearedWhen returns when a conversation was last cleared, or 0.
func (c *Conversations) ClearedWhen(tx *store.Tx, conversation string) unixms.Time {
	return c.clearingOf(tx, conversation).when
}

// maxUnacknowledged limits the stored messages that a clearing names. The newest may still be in another device's outbox.
const maxUnacknowledged = 64

// RemovalsOfClearing returns the removals that must precede Clear. They name the own messages that an outbox may still have.
func (c *Conversations) RemovalsOfClearing(tx *store.Tx, conversation string) (all []*bodyv1.Removal) {
	add := func(messages []store.Message, withdraws bool) {
		for chunk := range slices.Chunk(messages, content.MaxReceiptIDs) {
			removal := &bodyv1.Removal{Withdraws: withdraws}
			for _, m := range chunk {
				removal.Messages = append(removal.Messages, Refs(Ref{m.Sender, m.ID})...)
			}
			all = append(all, removal)
		}
	}
	add(tx.OwnInState(conversation, store.StateQueued, 0), true)
	if c.core.Keys.ManyDevices() {
		stored := tx.OwnInState(conversation, store.StateStored, c.core.NowMS().Add(-envelope.MaxLife))
		add(stored[max(len(stored)-maxUnacknowledged, 0):], false)
	}
	return all
}

// Clear records and applies a clearing of a conversation whose mailbox this device has read up to seq. shown is the result of
// Tx.NewestShown from before the removals of the clearing.
func (c *Conversations) Clear(tx *store.Tx, conversation string, seq envelope.Seq, shown, now unixms.Time) error {
	// A device without history also clears the messages from before its link.
	upTo := max(shown, min(c.core.Floor(tx), now), 1)
	when := max(now, upTo)
	docs, subject := c.core.Docs(tx), SubjectOf(conversation)
	err := errors.Join(
		docs.Raise(devicesync.ConvClearedSeq, subject, uint64(seq)),
		docs.Raise(devicesync.ConvClearedAt, subject, uint64(upTo)),
		docs.Raise(devicesync.ConvClearedWhen, subject, uint64(when)))
	if err != nil {
		return err
	}
	c.ApplyClearing(tx, conversation)
	return tx.Err()
}

// storingSlack is by how much the devices of an account may differ about the time at which a message was stored.
const storingSlack = 2 * time.Second

// keepUnseen dates the messages that another device cannot have shown as sent after the end of its clearing: those that this
// device has stored since then, or has yet to store.
func (c *Conversations) keepUnseen(tx *store.Tx, fx *core.Effects, conversation string) {
	date := c.clearingOf(tx, conversation).upTo
	if date == 0 {
		return
	}
	loss := c.core.SuspectedAt(tx)
	for _, m := range tx.StoredLate(conversation, date, date.Add(storingSlack)) {
		if m.SentAt < loss && loss <= m.StoredAt { // it may have been shown, and stored again
			continue
		}
		date++
		redateDeliveries(tx, m.ID, m.SentAt, date)
		m.SentAt = date
		tx.SetPosition(&m)
		c.core.Doubt(tx, fx) // the other devices have dropped its copy
	}
	for _, m := range tx.NeverStored(conversation) {
		if m.SentAt <= date { // a later one may have to make room for its predecessor
			date++
			redateDeliveries(tx, m.ID, m.SentAt, date)
			tx.RedateMessage(&m, date)
		}
	}
}

// ApplyClearing removes the messages that the conversation's document marks as cleared, and the renames among them.
func (c *Conversations) ApplyClearing(tx *store.Tx, conversation string) {
	cleared := c.clearingOf(tx, conversation)
	if cleared == (clearing{}) {
		return
	}
	seq := tx.Reached(conversation, cleared.seq, latest(cleared.when))
	if id, err := ident.ParseAccountID(conversation); err == nil {
		tx.NoteCleared(conversation, seq, cleared.when)
		tx.Clear(conversation, seq, cleared.upTo, cleared.when)
		tx.DropContactChanges(id, cleared.when)
	} else if tx.Clear(conversation, seq, cleared.upTo, cleared.when) > 0 {
		tx.DropChangesOfAbsent(cleared.when) // other conversations may still show those of other members
	}
}

// IsCleared reports whether a message is in the cleared part of its conversation.
func (c *Conversations) IsCleared(tx *store.Tx, m *store.Message) bool {
	cleared := c.clearingOf(tx, m.Conversation)
	switch {
	case m.Mine && m.Notice:
		return m.SentAt <= cleared.when
	case m.Mine:
		return m.SentAt <= cleared.upTo
	}
	return m.MailboxSeq != 0 && m.MailboxSeq <= cleared.seq && m.StoredAt <= latest(cleared.when)
}

// KeepCleared records the removal of m if this device has cleared it at another position, and reports whether it
// has.
func (c *Conversations) KeepCleared(tx *store.Tx, fx *core.Effects, m *store.Message) bool {
	clearedAt := c.ClearedWhen(tx, m.Conversation)
	if m.Sender == c.core.Me || clearedAt == 0 || c.IsCleared(tx, m) || !tx.IsGone(m.ID, m.Sender, m.Conversation) {
		return false
	}
	// A message that its sender has resent has a new time.
	if m.SentAt > latest(clearedAt) && !tx.GoneArrivedBy(m, latest(clearedAt)) {
		return false
	}
	if _, shown := tx.MessageOf(m.Sender, m.ID); shown { // a mark of its deletion
		return false
	}
	if tx.AddChange(store.Change{Message: m.ID, Author: m.Sender, Kind: store.ChangeRemoval,
		Conversation: m.Conversation, Stamp: store.Stamp{At: m.StoredAt}}, unixms.Of(fx.Now)) {
		c.core.Doubt(tx, fx)
	}
	return true
}
