package conv

import (
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

func newStore(t *testing.T) *store.DB {
	dir := t.TempDir()
	keys, err := profile.KeysOf(dir, "")
	if err != nil {
		t.Fatal(err)
	}
	db, err := store.Open(filepath.Join(dir, "store.db"), keys.Store)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

func TestAuthorsMessageOutranksAnAdminsCopy(t *testing.T) {
	genuine := store.Message{ID: ident.MessageID{1}, Sender: ident.AccountID{5, 1}, Conversation: ident.GroupID{3, 1}.String(), MailboxSeq: 40}
	passed := genuine
	passed.MailboxSeq = PassedPosition
	err := newStore(t).Update(func(tx *store.Tx) error {
		if new(Conversations).Merge(tx, new(core.Effects), genuine, &passed) {
			t.Error("a sibling's passed-on copy has moved the author's message")
		}
		tx.AddMessage(&passed)
		tx.React(store.Reaction{Message: passed.ID, Author: passed.Sender, Sender: ident.AccountID{5, 2},
			Emoji: content.MarkPassedOn, Conversation: passed.Conversation, Stamp: store.Stamp{At: 1}, Removed: true})
		if DropPassed(tx, &passed) || !DropPassed(tx, &genuine) {
			t.Error("want the copy to give way to the author's message, and to nothing else")
		}
		return tx.Err()
	})
	if err != nil {
		t.Fatal(err)
	}
}

// An unacknowledged message is retracted when it is deleted, so a sibling's receipt must count like this device's.
func TestReceiptFromASiblingAcknowledgesTheDelivery(t *testing.T) {
	err := newStore(t).Update(func(tx *store.Tx) error {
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
