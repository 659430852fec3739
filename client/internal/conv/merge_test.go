package conv

import (
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// An unacknowledged message is retracted when it is deleted, so a sibling's receipt must count like this device's.
func TestReceiptFromASiblingAcknowledgesTheDelivery(t *testing.T) {
	dir := t.TempDir()
	keys, err := profile.KeysOf(dir, "")
	if err != nil {
		t.Fatal(err)
	}
	db, err := store.Open(filepath.Join(dir, "store.db"), keys.Store)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	err = db.Update(func(tx *store.Tx) error {
		for state, want := range map[store.State]bool{
			store.StateQueued: false, store.StateFailed: false, store.StateDelivered: true, store.StateRead: true,
		} {
			m := store.Message{ID: ident.MessageID{byte(state)}, Mine: true, State: store.StateQueued}
			delivery := store.Delivery{Kind: store.DeliveryMessage, Message: m.ID}
			tx.AddDelivery(&delivery)
			other := m
			other.State = state
			mergeState(tx, &m, &other, 1)
			if got := !tx.NeverAcked(delivery.ID); got != want {
				t.Errorf("the sibling has state %v: got acknowledged %v, want %v", state, got, want)
			}
		}
		return tx.Err()
	})
	if err != nil {
		t.Fatal(err)
	}
}
