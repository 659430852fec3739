package store

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	_ "github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

var testKey = private.KeyOf([private.Size]byte{1, 2, 3})

func open(t testing.TB, path string) *DB {
	t.Helper()
	db, err := Open(path, testKey)
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	return db
}

func fresh(t testing.TB) *DB {
	t.Helper()
	db := open(t, filepath.Join(t.TempDir(), "store.db"))
	t.Cleanup(func() { db.Close() })
	return db
}

func newMessage(sender byte, text string) *Message {
	m := &Message{Text: text, Body: []byte(text), SentAt: 1, ReceivedAt: 2}
	rand.Read(m.ID[:])
	m.Sender[0], m.Sender[1] = ident.AccountType, sender
	m.Conversation = m.Sender.String()
	return m
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestClosedStoreRefuses: a call on a client may still be under way when the profile is closed.
func TestClosedStoreRefuses(t *testing.T) {
	db := open(t, filepath.Join(t.TempDir(), "store.db"))
	must(t, db.Close())
	touch := func(tx *Tx) error {
		NumberKey("cursor").Get(tx)
		return nil
	}
	for what, run := range map[string]func(func(*Tx) error) error{"view": db.View, "update": db.Update} {
		if err := run(touch); !errors.Is(err, fault.Internal) {
			t.Errorf("%s after Close: got %v, want an internal error", what, err)
		}
	}
}

func TestFilesAreTheOwnersOnly(t *testing.T) {
	path := filepath.Join(t.TempDir(), "Alice's phone + 100% & more?", "store.db")
	must(t, os.Mkdir(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, nil, 0o644)) // as earlier versions made it
	db := open(t, path)
	must(t, db.Update(func(tx *Tx) error {
		NumberKey("cursor").Set(tx, 1)
		return nil
	}))
	files, err := os.ReadDir(filepath.Dir(path))
	must(t, err)
	if len(files) < 2 {
		t.Errorf("got files %v, want a log beside the database", files)
	}
	for _, f := range files {
		if info, err := f.Info(); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: got %v, %v, want mode 0600", f.Name(), info.Mode(), err)
		}
	}
}

func TestMessagesAreLoadedAsStored(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")
	db := open(t, path)
	in := newMessage(1, "grüße")
	in.ReplyTo = &ident.MessageID{9}
	must(t, db.Update(func(tx *Tx) error {
		if !tx.AddMessage(in) {
			t.Error("first insert: got known, want new")
		}
		if again := *in; tx.AddMessage(&again) {
			t.Error("second insert: got new, want known")
		}
		in.State, in.Path, in.Replicas, in.StoredAt = 2, ident.Path{{1}, {2}, {3}}, 2, 7
		tx.SaveMessage(in)
		return nil
	}))
	must(t, db.Close())
	db = open(t, path)
	defer db.Close()
	must(t, db.View(func(tx *Tx) error {
		out, ok := tx.MessageOf(in.Sender, in.ID)
		if !ok || fmt.Sprintf("%+v", out) == "" || out.Text != in.Text || out.Path != in.Path ||
			*out.ReplyTo != *in.ReplyTo || out.StoredAt != 7 || out.Seq != in.Seq {
			t.Errorf("got %+v, want %+v", out, in)
		}
		return nil
	}))
}

func TestQueriesSelect(t *testing.T) {
	db := fresh(t)
	var all []*Message
	must(t, db.Update(func(tx *Tx) error {
		for i := range 6 {
			m := newMessage(byte(i%2), fmt.Sprint("text ", i))
			m.SentAt, m.Mine = unixms.Time(i), i == 5
			tx.AddMessage(m)
			all = append(all, m)
		}
		tx.MarkHandedOut(all[0].Sender, all[0].ID)
		tx.MarkHandedOut(all[5].Sender, all[5].ID) // our own: nothing to hand out
		return nil
	}))
	for name, tt := range map[string]struct {
		q    Query
		want []int
	}{
		"all":          {Query{}, []int{0, 1, 2, 3, 4, 5}},
		"conversation": {Query{Conversation: all[0].Conversation}, []int{0, 2, 4}},
		"after":        {Query{After: all[3].Seq}, []int{4, 5}},
		"since":        {Query{Since: 4}, []int{4, 5}},
		"oldest two":   {Query{Limit: 2}, []int{0, 1}},
		"newest two":   {Query{Limit: 2, Newest: true}, []int{4, 5}},
		"to hand out":  {Query{NotHandedOut: true}, []int{1, 2, 3, 4}},
		"up to":        {Query{UpTo: all[3].Seq, Newest: true, Limit: 2}, []int{2, 3}},
		"beyond":       {Query{Beyond: all[3].Seq, Limit: 1}, []int{4}},
		"by ID":        {Query{IDPrefix: all[2].ID.String()[:9]}, []int{2}},
	} {
		must(t, db.View(func(tx *Tx) error {
			got, err := tx.Messages(tt.q)
			if err != nil || len(got) != len(tt.want) {
				t.Errorf("%s: got %d messages, %v, want %d", name, len(got), err, len(tt.want))
				return nil
			}
			for i, w := range tt.want {
				if got[i].ID != all[w].ID {
					t.Errorf("%s: message %d is %q, want %q", name, i, got[i].Text, all[w].Text)
				}
			}
			return nil
		}))
	}
	err := db.View(func(tx *Tx) error { _, err := tx.Messages(Query{IDPrefix: "xyz"}); return err })
	if !errors.Is(err, fault.Invalid) {
		t.Errorf("prefix xyz: got %v, want invalid", err)
	}
}

func TestFailedTransactionChangesNothing(t *testing.T) {
	db := fresh(t)
	boom := errors.New("boom")
	m := newMessage(1, "x")
	if err := db.Update(func(tx *Tx) error { tx.AddMessage(m); return boom }); !errors.Is(err, boom) {
		t.Errorf("update: got %v, want boom", err)
	}
	db.SetHook(func(point string) error {
		if point == "commit" {
			return boom
		}
		return nil
	})
	if err := db.Update(func(tx *Tx) error { tx.AddMessage(m); return nil }); !errors.Is(err, boom) {
		t.Errorf("update that dies before its commit: got %v, want boom", err)
	}
	db.SetHook(nil)
	if err := db.Update(func(tx *Tx) error {
		tx.Exec(
			"INSERT INTO nowhere VALUES (1)")
		return nil
	}); !errors.Is(err, fault.Internal) {
		t.Errorf("bad statement: got %v, want internal", err)
	}
	must(t, db.View(func(tx *Tx) error {
		if all, err := tx.Messages(Query{}); err != nil || len(all) != 0 {
			t.Errorf("got %d messages, %v, want none", len(all), err)
		}
		return nil
	}))
}

func TestOutboxKeepsOrderAndDueTimes(t *testing.T) {
	db := fresh(t)
	a, b := ident.AccountID{5, 1}, ident.AccountID{5, 2}
	next := func(peer ident.AccountID, now unixms.Time) (delivery Delivery, ok bool, at unixms.Time) {
		must(t, db.View(func(tx *Tx) error { delivery, ok, at = tx.NextDelivery(peer.Key(), now); return nil }))
		return delivery, ok, at
	}
	first, late, copied := Delivery{Kind: DeliveryMessage, Peer: a.Key(),
		Message: ident.MessageID{1}}, Delivery{Kind: DeliveryReceipt, Peer: a.Key(), Due: 100},
		Delivery{Kind: DeliveryCopy, Peer: b.Key(), Message: ident.MessageID{1}, Due: Held}
	second := Delivery{Kind: DeliveryMessage, Peer: a.Key(), Message: ident.MessageID{2},
		Sealed: []byte("sealed"),
		Certs:  4}
	must(t, db.Update(func(tx *Tx) error {
		for _, l := range []*Delivery{&first, &late, &second, &copied} {
			tx.AddDelivery(l)
		}
		return nil
	}))
	if l, ok, _ := next(a, 0); !ok || l.ID != first.ID || l.Sealed != nil {
		t.Errorf("next: got %+v, want the first delivery, unsealed", l)
	}
	must(t, db.Update(func(tx *Tx) error { tx.DropDelivery(first.ID); return nil }))
	if l, ok, _ := next(a, 0); !ok || l.ID != second.ID || string(l.Sealed) != "sealed" || l.Certs != 4 {
		t.Errorf("next: got %+v, want the second: the receipt is not due", l)
	}
	must(t, db.Update(func(tx *Tx) error { tx.DropDelivery(second.ID); return nil }))
	if _, ok, at := next(a, 99); ok || at != 100 {
		t.Errorf("before the receipt is due: got %v, %d, want to wait until 100", ok, at)
	}
	if _, ok, at := next(b, 1<<50); ok || at != 0 {
		t.Errorf("held delivery: got %v, %d, want never", ok, at)
	}
	must(t, db.Update(func(tx *Tx) error {
		if !tx.ReleaseDeliveries(ident.MessageID{1}, DeliveryCopy, 50) ||
			tx.ReleaseDeliveries(ident.MessageID{1}, DeliveryCopy, 60) {
			t.Error("release: want it to work once")
		}
		return nil
	}))
	if l, ok, _ := next(b, 50); !ok || l.ID != copied.ID {
		t.Errorf("released delivery: got %+v, %v", l, ok)
	}
}

func TestSeenAndApproval(t *testing.T) {
	db := fresh(t)
	m := newMessage(1, "please")
	m.Request = true
	must(t, db.Update(func(tx *Tx) error {
		if !tx.Seen(m.Sender, m.ID, 10) || tx.Seen(m.Sender, m.ID, 11) {
			t.Error("seen: want first, then known")
		}
		tx.ForgetSeen(11)
		if !tx.Seen(m.Sender, m.ID, 12) {
			t.Error("seen after it was forgotten: want first")
		}
		tx.AddMessage(m)
		tx.SavePeer(&Peer{Account: m.Sender, Approved: true, KnowsG: 3})
		tx.SetRequests(m.Sender, false)
		if got, _ := tx.MessageOf(m.Sender, m.ID); got.Request {
			t.Error("request mark: want it gone once the sender is approved")
		}
		if p := tx.Peer(m.Sender); !p.Approved || p.KnowsG != 3 {
			t.Errorf("peer: got %+v", p)
		}
		return nil
	}))
}

func TestFilesHoldNothingInClear(t *testing.T) {
	dir := t.TempDir()
	db := open(t, filepath.Join(dir, "store.db"))
	const secret = "attack at dawn, bring the red umbrella"
	for range 20 {
		must(t, db.Update(func(tx *Tx) error { tx.AddMessage(newMessage(1, secret)); return nil }))
	}
	check := func(when string) {
		files, err := os.ReadDir(dir)
		must(t, err)
		for _, f := range files {
			b, err := os.ReadFile(filepath.Join(dir, f.Name()))
			must(t, err)
			if bytes.Contains(b, []byte("umbrella")) || bytes.Contains(b, []byte("SQLite format")) {
				t.Errorf("%s: %s holds text in clear", when, f.Name())
			}
		}
	}
	check("open")
	must(t, db.Close())
	check("closed")
}

func TestWrongKeyAndNewerFormatAreRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store.db")
	db := open(t, path)
	must(t, db.Update(func(tx *Tx) error { NumberKey("n").Set(tx, 5); return nil }))
	must(t, db.Close())
	if _, err := Open(path, private.KeyOf([private.Size]byte{9})); !errors.Is(err, fault.Corrupt) {
		t.Errorf("wrong key: got %v, want corrupt", err)
	}
	db = open(t, path)
	must(t, db.conn.Exec("PRAGMA user_version=99"))
	must(t, db.Close())
	if _, err := Open(path, testKey); !errors.Is(err, fault.Invalid) {
		t.Errorf("newer format: got %v, want invalid", err)
	}
}

// TestCrashKeepsCommittedData copies the files of an open store, as a process that dies leaves them.
func TestCrashKeepsCommittedData(t *testing.T) {
	dir, copied := t.TempDir(), t.TempDir()
	db := open(t, filepath.Join(dir, "store.db"))
	defer db.Close()
	m := newMessage(1, "kept")
	must(t, db.Update(func(tx *Tx) error { tx.AddMessage(m); return nil }))
	must(t, db.UpdateLazy(func(tx *Tx) error {
		NumberKey("cursor").Advance(tx, 7)
		NumberKey("cursor").Advance(tx, 3)
		return nil
	}))
	files, err := os.ReadDir(dir)
	must(t, err)
	for _, f := range files {
		b, err := os.ReadFile(filepath.Join(dir, f.Name()))
		must(t, err)
		must(t, os.WriteFile(filepath.Join(copied, f.Name()), b, 0o600))
	}
	after := open(t, filepath.Join(copied, "store.db"))
	defer after.Close()
	must(t, after.View(func(tx *Tx) error {
		if _, ok := tx.MessageOf(m.Sender, m.ID); !ok || NumberKey("cursor").Get(tx) != 7 {
			t.Errorf("after death: message %v, cursor %d, want it and 7", ok, NumberKey("cursor").Get(tx))
		}
		return nil
	}))
}

func BenchmarkReceive(b *testing.B) {
	for name, update := range map[string]func(*DB, func(*Tx) error) error{"lazy": (*DB).UpdateLazy,
		"durable": (*DB).Update} {
		b.Run(name, func(b *testing.B) {
			db := fresh(b)
			text := string(make([]byte, 1024))
			for b.Loop() {
				err := update(db, func(tx *Tx) error {
					m := newMessage(1, text)
					tx.Seen(m.Sender, m.ID, 1)
					tx.AddMessage(m)
					NumberKey("cursor").Advance(tx, uint64(m.Seq))
					return nil
				})
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
