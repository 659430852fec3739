package store

import (
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
)

// TestDeliveriesAreFoundWithoutAFullScan: a delivery holds a whole message, and after a busy minute there are
// thousands that only wait for a second node's word.
func TestDeliveriesAreFoundWithoutAFullScan(t *testing.T) {
	db := fresh(t)
	peer, id := ident.PeerKey{ident.AccountType, 1}, ident.MessageID{1}
	must(t, db.Update(func(tx *Tx) error {
		tx.AddDelivery(&Delivery{Kind: DeliveryMessage, Peer: peer, Message: id})
		tx.NextDelivery(peer, 1)
		tx.NextDelivery(ident.PeerKey{}, 1)
		tx.DeliveriesAfter(Delivery{Peer: peer}, 1, 1)
		tx.DeliveryPeers()
		tx.DeliveriesTo(peer, DeliveryMessage)
		tx.DeliveryPending(peer, id)
		tx.CountDeliveries(Held)
		tx.HurryDeliveries(id, 1)
		tx.ReleaseDeliveries(id, DeliveryCopy, 1)
		tx.DropDraftDeliveries(id)
		tx.NoteReceipt(id)
		tx.DropDelivered(id)
		tx.DropHeld(id)
		return tx.Err()
	}))
	var asked []string
	for sql := range db.stmts {
		if strings.Contains(sql, " outbox ") && !strings.HasPrefix(sql, "INSERT") {
			asked = append(asked, sql)
		}
	}
	if len(asked) < 12 {
		t.Errorf("got %d statements about deliveries, want all of the above", len(asked))
	}
	must(t, db.View(func(tx *Tx) error {
		for _, sql := range asked {
			tx.Query("EXPLAIN QUERY PLAN "+sql, nil, func(s *sqlite3.Stmt) bool {
				if plan := s.ColumnText(3); strings.HasPrefix(plan, "SCAN") && !strings.Contains(plan, "INDEX") {
					t.Errorf("%s: got %s, want an index", sql, plan)
				}
				return true
			})
		}
		return tx.Err()
	}))
}

// The value exists only between a receipt and a node's acknowledgement, so no recorded profile has one.
func TestFrozenAcknowledgementByRecipient(t *testing.T) {
	const key = "0102030405060708090A0B0C0D0E0F101112131415161718191A1B1C1D1E1F20"
	must(t, fresh(t).Update(func(tx *Tx) error {
		frozen, noted := Delivery{Kind: DeliveryMessage}, Delivery{Kind: DeliveryMessage, Message: ident.MessageID{1}}
		tx.AddDelivery(&frozen)
		tx.Exec("UPDATE outbox SET acked_by = x'" + key + "'")
		tx.AddDelivery(&noted)
		tx.Exec("UPDATE outbox SET peer = x'05" + key + "'")
		if tx.NeverAcked(frozen.ID) || !tx.HasDelivery(frozen.ID) {
			t.Error("the stored row is not read as acknowledged and still due")
		}
		tx.NoteReceipt(noted.Message)
		var got string
		tx.Query("SELECT hex(acked_by) FROM outbox WHERE leg = ?", []any{noted.ID}, func(s *sqlite3.Stmt) bool {
			got = s.ColumnText(0)
			return false
		})
		if got != key {
			t.Errorf("got acked_by %q, want %q", got, key)
		}
		return tx.Err()
	}))
}
