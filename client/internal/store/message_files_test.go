package store

import (
	"bytes"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// withFiles returns a message with a file of each size.
func withFiles(t testing.TB, sizes ...uint64) *Message {
	m, text := newMessage(1, "files"), &bodyv1.Text{Text: "files"}
	for _, size := range sizes {
		key := bytes.Repeat([]byte{byte(size)}, 32)
		text.Attachments = append(text.Attachments,
			&bodyv1.Attachment{Mailboxes: [][]byte{key}, Key: key, Digest: key, Size: size})
	}
	body, err := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Text{Text: text}})
	must(t, err)
	m.Body = body
	return m
}

func TestMigrationQueuesTheFilesOfEarlierMessages(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")
	old, err := openAs(path, testKey, 27)
	must(t, err)
	album, request, broken := withFiles(t, 1, 2, 2, 200), withFiles(t, 3), withFiles(t, 4)
	album.StoredAt, request.Request, broken.Body = 1000, true, broken.Body[:len(broken.Body)-1]
	must(t, old.Update(func(tx *Tx) error {
		for _, m := range []*Message{album, request, broken, newMessage(1, "text")} {
			tx.AddMessage(m)
		}
		return tx.Err()
	}))
	must(t, old.Close())
	db := open(t, path)
	defer db.Close()
	must(t, db.View(func(tx *Tx) error {
		queued := tx.QueuedFiles(100)
		if len(queued) != 2 || len(tx.KeptFiles()) != 4 {
			t.Fatalf("got %d queued of %d files, want 2 of 4", len(queued), len(tx.KeptFiles()))
		}
		if f := queued[0]; f.Seq != album.Seq || f.ExpiresAt != album.StoredAt.Add(14*24*time.Hour) {
			t.Errorf("got %+v, want a file of the album that expires after 14 days", f)
		}
		return tx.Err()
	}))
}

func TestOnlyFilesThatLoseTheirMessageAreReleased(t *testing.T) {
	must(t, fresh(t).UpdateLazy(func(tx *Tx) error {
		edited, removed := withFiles(t, 1, 2), withFiles(t, 3)
		for _, m := range []*Message{edited, removed, withFiles(t, 4)} {
			tx.AddMessage(m)
		}
		tx.SetText(edited.Seq, "edited", withFiles(t, 2).Body)
		tx.RemoveMessage(removed)
		if kept, released := tx.KeptFiles(), tx.ReleasedFiles(); len(kept) != 2 || len(released) != 2 {
			t.Errorf("got %d kept and %d released files, want 2 of each", len(kept), len(released))
		}
		return tx.Err()
	}))
}
