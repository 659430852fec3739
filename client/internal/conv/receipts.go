package conv

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// maxReceiptBatch limits the IDs merged into a queued receipt, which is rewritten for each addition.
const maxReceiptBatch = 100

// QueueReceipts queues receipts of a kind. They are merged with those that have not been sent yet.
func (c *Conversations) QueueReceipts(tx *store.Tx, to ident.AccountID, kind bodyv1.Receipt_Kind,
	ids []ident.MessageID,
	now unixms.Time) error {
	due := now
	if kind == bodyv1.Receipt_KIND_DELIVERED || kind == bodyv1.Receipt_KIND_MISSING {
		due = c.core.CopyDue(tx, now)
	}
	for part := range slices.Chunk(ids, content.MaxReceiptIDs) {
		if err := queueReceipt(tx, to, &bodyv1.Receipt{Kind: kind, At: int64(now)}, part, due); err != nil {
			return err
		}
	}
	return tx.Err()
}

// queueReceipt adds ids to r and queues it, in place of a receipt like it that has not been sent yet and has room.
func queueReceipt(tx *store.Tx, to ident.AccountID, r *bodyv1.Receipt, ids []ident.MessageID, due unixms.Time) (err error) {
	delivery := store.Delivery{Kind: store.DeliveryReceipt, Peer: to.Key(), SentAt: unixms.Time(r.GetAt()), Due: due}
	rand.Read(delivery.Message[:])
	for _, l := range tx.OpenDeliveries(to.Key(), store.DeliveryReceipt) {
		b, _ := content.DecodeBody(l.Body)
		open := b.GetReceipt()
		if open.GetKind() == r.GetKind() && bytes.Equal(open.GetGroup(), r.GetGroup()) &&
			len(open.GetMessageIds())+len(ids) <= maxReceiptBatch {
			delivery, r.MessageIds = l, open.GetMessageIds()
			break
		}
	}
	for i := range ids {
		r.MessageIds = append(r.MessageIds, ids[i][:])
	}
	if delivery.Body, err = proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Receipt{Receipt: r}}); err != nil {
		return fault.Wrap(fault.Internal, "encode receipt", err)
	}
	if delivery.ID != 0 {
		tx.SetDeliveryBody(delivery.ID, delivery.Body)
	} else {
		tx.AddDelivery(&delivery)
	}
	return tx.Err()
}

// SendReceiptsAlong makes the receipts that wait for the next round of quiet mode go with a message to their peer,
// which writes to that mailbox anyway.
func (c *Conversations) SendReceiptsAlong(tx *store.Tx, peer ident.PeerKey, now unixms.Time) {
	if !c.core.Quiet(tx) {
		return
	}
	for _, delivery := range tx.OpenDeliveries(peer, store.DeliveryReceipt) {
		tx.HurryDeliveries(delivery.Message, now)
	}
}

// ConfirmRequests sends the receipts that were withheld while an account's messages were requests.
func (c *Conversations) ConfirmRequests(tx *store.Tx, from ident.AccountID, now unixms.Time) error {
	ids := tx.RequestIDs(from)
	if len(ids) > 0 {
		c.core.Kick(from)
	}
	return c.QueueReceipts(tx, from, bodyv1.Receipt_KIND_DELIVERED, ids, now)
}

// ApplyReceipt applies a delivery or read receipt, and returns the IDs in it of messages that were sent to from.
// storedAt is when the nodes stored the receipt. One that arrives before the copy of another device's message is
// stored until the copy does.
func (c *Conversations) ApplyReceipt(tx *store.Tx, fx *core.Effects, from ident.AccountID,
	r *bodyv1.Receipt, storedAt unixms.Time) (known []ident.MessageID) {
	now, reached := unixms.Of(fx.Now), store.ChangeDelivered
	storedAt = min(cmp.Or(storedAt, now), now)
	switch r.GetKind() {
	case bodyv1.Receipt_KIND_DELIVERED:
	case bodyv1.Receipt_KIND_READ:
		reached = store.ChangeRead
	default:
		return nil // a kind from a newer version
	}
	for _, b := range r.GetMessageIds() {
		id := ident.MessageID(b)
		m, ok := tx.MessageOf(c.core.Me, id)
		switch {
		case !ok:
			tx.AddEarlyReceipt(store.Change{Message: id, Author: c.core.Me, Kind: reached,
				Conversation: from.String(), Stamp: store.Stamp{At: storedAt}})
			continue
		case m.Conversation != from.String():
			continue
		case advanceState(&m, reached, now, storedAt):
			tx.NoteReceipt(id)
			c.SaveState(tx, fx, &m)
		}
		known = append(known, id)
	}
	return known
}

// advanceState marks an outgoing message as delivered or read, and reports whether its state changed. storedBy is the
// latest time at which the nodes can have stored the message.
func advanceState(m *store.Message, kind store.ChangeKind, at, storedBy unixms.Time) bool {
	if m.ReadAt != 0 || kind == store.ChangeDelivered && m.DeliveredAt != 0 {
		return false
	}
	m.State, m.Cause = store.StateDelivered, "" // even if it failed by expiry or a lost response
	if kind == store.ChangeRead {
		m.ReadAt, m.State = at, store.StateRead
	}
	if m.DeliveredAt == 0 {
		m.DeliveredAt = at
	}
	if m.StoredAt == 0 { // another device sent it, or the acknowledgement is still in flight
		m.StoredAt = max(storedBy, m.SentAt)
	}
	return true
}
