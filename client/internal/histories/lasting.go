package histories

import (
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A history backup has the records of a history. Package backups decides which, and where they are stored.

// PackLasting returns the records of the lasting messages in a span, newest first, and the number of those.
func (c *Histories) PackLasting(tx *store.Tx, from, to unixms.Time) (records []byte, messages int) {
	all := tx.LastingMessages(from, to)
	for _, m := range all {
		records = appendChanges(records, tx, store.Ref{Kind: store.RefChanges, ID: m.ID, Account: m.Sender})
		message := history.NewPacker(history.MaxRecords)
		m.Seq = 0 // the reader keeps the order of the records
		c.packMessage(tx, message, &m)
		records = append(records, message.Bytes()...)
	}
	return records, len(all)
}

// PackNames returns the records of the other accounts' names and of the user's removals. Certificates change every week,
// and can be fetched.
func PackNames(tx *store.Tx) (records []byte) {
	for _, p := range tx.Peers() {
		if p.NameAt > 0 {
			one := history.NewPacker(history.MaxRecords)
			one.Person(historyName(p))
			records = append(records, one.Bytes()...)
		}
	}
	for _, id := range tx.NamedInGroups() {
		one := history.NewPacker(history.MaxRecords)
		packGroupNames(tx, one, id) // a chunk has room for those of hundreds of groups
		records = append(records, one.Bytes()...)
	}
	for _, ch := range tx.LastingRemovals() {
		one := history.NewPacker(history.MaxRecords)
		one.Change(historyChange(ch))
		records = append(records, one.Bytes()...)
	}
	return records
}

// ImportLasting merges the output of PackLasting or PackNames. Later calls must bring older messages.
func (c *Histories) ImportLasting(tx *store.Tx, fx *core.Effects, records []byte) error {
	im := importer{c: c, tx: tx, fx: fx, backup: true}
	if err := im.run(records); err != nil {
		return err
	}
	if im.changed && im.unsent.Message != (ident.MessageID{}) { // release 0.5 backs up queued messages: see failOrphans
		c.core.Doubt(tx, fx)
	}
	return tx.Err()
}

// restoredReceipts is the maximum number of receipts that ConfirmRestored queues for a contact.
const restoredReceipts = 100

// ConfirmRestored queues delivery receipts for the last messages of each contact. The lost device may have backed one
// up before it could confirm it, and its sender would take it for lost. It also asks for the receipts of own messages that
// were not stored then, which that device may have sent since. It first removes the messages that their authors have retracted.
func (c *Histories) ConfirmRestored(tx *store.Tx, fx *core.Effects) error {
	c.convs.ApplyRetractions(tx, fx)
	now := unixms.Of(fx.Now)
	since := now.Add(-time.Duration(c.core.KeepDays()) * core.Day)
	for conversation, last := range tx.ConversationTimes() {
		peer, err := ident.ParseAccountID(conversation)
		if err != nil || peer == c.core.Me || last < since || c.people.Blocked(tx, peer) {
			continue
		}
		recent, err := tx.Messages(store.Query{Conversation: conversation, Sender: &peer, Since: since, Newest: true,
			Limit: restoredReceipts})
		if err != nil {
			return err
		}
		var ids []ident.MessageID
		for _, m := range recent {
			if !m.Request && !m.Notice {
				ids = append(ids, m.ID)
			}
		}
		var unsent []ident.MessageID
		for _, state := range []store.State{store.StateQueued, store.StateFailed} {
			for _, m := range tx.OwnInState(conversation, state, since) {
				if m.SentAt < c.core.AddedAt() {
					unsent = append(unsent, m.ID)
				}
			}
		}
		if err := errors.Join(c.convs.QueueReceipts(tx, peer, bodyv1.Receipt_KIND_DELIVERED, ids, now),
			c.convs.QueueReceipts(tx, peer, bodyv1.Receipt_KIND_QUERY, unsent, now)); err != nil {
			return err
		}
		fx.Kick(peer)
	}
	return tx.Err()
}

// addFromBackup adds a message of a backup. One that is newer than this device counts as missed.
func (im *importer) addFromBackup(m *store.Message) bool {
	if at := max(m.SentAt, m.StoredAt); at >= im.c.core.AddedAt() && at >= history.WindowStart(unixms.Of(im.fx.Now)) {
		return im.addMissed(m)
	}
	im.markRequest(m)
	m.Seq = im.tx.HistoryFloor()
	return im.tx.InsertHistory(m)
}

// Limit returns the time from which a device may have the account's messages, and whether that is known.
func (c *Histories) Limit(tx *store.Tx, d ident.DeviceID) (unixms.Time, bool) {
	return c.limitOf(tx, d)
}
