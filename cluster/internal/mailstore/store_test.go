package mailstore_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

func open(t testing.TB, dir string) *mailstore.Store {
	t.Helper()
	s, err := mailstore.Open(dir, mailstore.Options{})
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestConformance(t *testing.T) {
	testenv.Slow(t)
	storetest.Run(t, func(t *testing.T) storetest.Harness {
		s := open(t, t.TempDir())
		t.Cleanup(func() {
			if err := s.Audit(); err != nil {
				t.Errorf("check: %v", err)
			}
		})
		r := storetest.NewReplica(storetest.Disk{Store: s}, statemachine.Config{Replicas: 1})
		return storetest.Harness{Mailboxes: r, Advance: r.Advance}
	})
}

// history makes the commands of a small swarm's life: configuration, a mailbox, mail, a rotation, deletes,
// expiry.
func history(t testing.TB) [][]byte {
	t.Helper()
	acc := storetest.NewAccount("history")
	now := storetest.Epoch
	var out [][]byte
	stamp := func() statemachine.Stamp {
		now += 1000
		return statemachine.Stamp{Time: now, Clock: now}
	}
	add := func(c statemachine.Command) { out = append(out, statemachine.EncodeCommand(c)) }
	request := func(r *envelope.Request, key ed25519.PrivateKey) {
		st := stamp()
		signed := storetest.Signer(envelope.LabelRequest, key)(ident.NodeID{1}, [32]byte{2}, now, r.Encode())
		add(&statemachine.Request{Stamp: st, Ingress: statemachine.Ingress{Node: ident.NodeID{1},
			Tag: [32]byte{2}, Signed: signed}})
	}
	add(&statemachine.Config{Stamp: stamp(), Number: 1, Slots: statemachine.AllSlots(), Replicas: 3})
	request(acc.Genesis(), acc.MailboxKey())
	for i := range 40 {
		request(acc.Request(nil, envelope.Store{Namespace: envelope.Inbox, TTL: uint32(10 + i),
			Body: bytes.Repeat([]byte{byte(i)}, 100*i)}), nil)
	}
	request(acc.Change(envelope.Rotate, 2, 1), acc.Authority(1))
	request(acc.Request(acc.Authority(2), envelope.DeleteBefore{Namespace: envelope.Inbox,
		Before: now - 10_000}), acc.Authority(2))
	add(&statemachine.Expire{Stamp: stamp(), UpTo: now, Max: 5})
	return out
}

// batches cuts commands into entries of n, numbered from index.
func batches(index uint64, commands [][]byte, n int) (out []mailstore.Batch) {
	for ; len(commands) > 0; index++ {
		n = min(n, len(commands))
		out = append(out, mailstore.Batch{Index: index, Term: 3, Commands: commands[:n]})
		commands = commands[n:]
	}
	return out
}

func snapshot(t testing.TB, s *mailstore.Store) []byte {
	t.Helper()
	snap, err := s.Snapshot()
	if err != nil {
		t.Fatalf("snapshot: %v", err)
	}
	defer snap.Release()
	var buf bytes.Buffer
	if err := snap.Persist(&buf); err != nil {
		t.Fatalf("persist: %v", err)
	}
	return buf.Bytes()
}

func TestEqualEntriesGiveEqualSnapshots(t *testing.T) {
	a, b := open(t, t.TempDir()), open(t, t.TempDir())
	commands := history(t)
	a.ApplyBatch(batches(1, commands, 1)) // all entries in one transaction
	for _, e := range batches(1, commands, 1) {
		b.ApplyBatch([]mailstore.Batch{e})
	}
	if index, term := b.Applied(); index != uint64(len(commands)) || term != 3 {
		t.Errorf("got applied %d in term %d, want %d in 3", index, term, len(commands))
	}
	if !bytes.Equal(snapshot(t, a), snapshot(t, b)) {
		t.Error("two replicas that were fed the same entries differ")
	}
	if err := a.Audit(); err != nil {
		t.Errorf("check: %v", err)
	}
}

func TestReopenedStoreSkipsAppliedEntries(t *testing.T) {
	dir := t.TempDir()
	commands := history(t)
	entries := batches(1, commands, 4)
	s := open(t, dir)
	s.ApplyBatch(entries[:3])
	if err := s.Close(); err != nil {
		t.Fatalf("close: %v", err)
	}
	s = open(t, dir)
	if index, term := s.Applied(); index != 3 || term != 3 {
		t.Fatalf("got applied %d in term %d after reopening, want 3 in 3", index, term)
	}
	if s.Clock() == 0 || s.Config().Number != 1 {
		t.Errorf("got clock %d and configuration %d after reopening, want both", s.Clock(), s.Config().Number)
	}
	results := s.ApplyBatch(entries)
	for i, r := range results {
		if skipped := r == nil; skipped != (i < 3) {
			t.Errorf("entry %d: got skipped %v, want %v", i+1, skipped, i < 3)
		}
	}
	whole := open(t, t.TempDir())
	whole.ApplyBatch(entries)
	if !bytes.Equal(snapshot(t, s), snapshot(t, whole)) {
		t.Error("a store that was reopened half-way differs from one that was not")
	}
}

func TestEmptyEntryMovesTheIndex(t *testing.T) {
	s := open(t, t.TempDir())
	s.ApplyBatch([]mailstore.Batch{{Index: 9, Term: 2}})
	if index, term := s.Applied(); index != 9 || term != 2 {
		t.Errorf("got applied %d in term %d, want 9 in 2", index, term)
	}
}

func TestReadsAndPushes(t *testing.T) {
	s := open(t, t.TempDir())
	commands := history(t)
	var pushed int
	var last, certs envelope.Seq
	var read []envelope.Seq // of the inbox and the certificates
	for _, res := range s.ApplyBatch(batches(1, commands, 8)) {
		for _, r := range res {
			for _, e := range r.(statemachine.Result).Events {
				if e.Kind != statemachine.Stored {
					continue
				}
				last = e.Envelope.Seq
				switch e.Envelope.Namespace {
				case envelope.Inbox:
					pushed, read = pushed+1, append(read, last)
				case envelope.Certs:
					certs, read = last, append(read, last)
				}
			}
		}
	}
	if pushed != 40 {
		t.Errorf("got %d envelopes to push, want 40", pushed)
	}
	acc := storetest.NewAccount("history")
	box, err := s.Mailbox(acc.Mailbox())
	if err != nil || box.CertsHead != certs || box.Head != last {
		t.Errorf("got %+v (%v), want certificate head %d of head %d", box, err, certs, last)
	}
	if _, err := s.Mailbox(ident.MailboxID{1}); !errors.Is(err, fault.NotFound) {
		t.Errorf("absent mailbox: got %v, want not found", err)
	}
	n := len(read)
	page, err := s.ReadAfter(acc.Mailbox(), []envelope.Namespace{envelope.Inbox, envelope.Certs}, read[n-3],
		2,
		0)
	if err != nil || len(page.Envelopes) != 2 || page.Envelopes[0].Seq != read[n-2] ||
		page.Envelopes[1].Seq != read[n-1] || page.Seq == 0 {
		t.Errorf("got %+v (%v), want seqs %d", page, err, read[n-2:])
	}
	if _, err := s.ReadAfter(ident.MailboxID{1}, []envelope.Namespace{envelope.Inbox}, 0, 0,
		0); !errors.Is(err, fault.NotFound) {
		t.Errorf("absent mailbox: got %v, want not found", err)
	}
	if at, ok := s.NextExpiry(); !ok || at == 0 {
		t.Errorf("got next expiry %d, %v, want one", at, ok)
	}
	st, err := s.Stats()
	slot, serr := s.Slot(acc.Mailbox().Slot())
	if err != nil || serr != nil || st.Mailboxes != 1 || st.Envelopes == 0 || st.Envelopes != slot.Count ||
		st.Bytes != slot.Bytes {
		t.Errorf("got %+v (%v) and slot %+v (%v), want the one mailbox's", st, err, slot, serr)
	}
}

func TestNewerSchemaIsRefused(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	_ = s.Close()
	mailstore.SetSchema(t, filepath.Join(dir, mailstore.FileName), 9)
	_, err := mailstore.Open(dir, mailstore.Options{})
	if !errors.Is(err, fault.Invalid) || !errors.Is(err, mailstore.ErrNewer) {
		t.Fatalf("got %v, want invalid: made by a newer version", err)
	}
	want := "open mailbox store: format 9 is from a newer release, this program reads up to 8: upgrade it"
	if err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
}

func TestSecondOpenIsRefused(t *testing.T) {
	dir := t.TempDir()
	open(t, dir)
	if _, err := mailstore.Open(dir, mailstore.Options{}); !errors.Is(err, fault.Unavailable) {
		t.Errorf("got %v, want unavailable", err)
	}
}

func TestClosedStoreIsUnavailable(t *testing.T) {
	s := open(t, t.TempDir())
	s.ApplyBatch(batches(1, history(t), 100))
	_ = s.Close()
	if _, err := s.Mailbox(ident.MailboxID{}); !errors.Is(err, fault.Unavailable) {
		t.Errorf("read: got %v, want unavailable", err)
	}
	res := s.ApplyBatch([]mailstore.Batch{{Index: 99, Commands: [][]byte{{}}}})
	if got := res[0][0].(statemachine.Result); !errors.Is(got.Err, fault.Unavailable) {
		t.Errorf("apply: got %v, want unavailable", got.Err)
	}
}

func TestFreshStoreIsSmall(t *testing.T) {
	dir := t.TempDir()
	open(t, dir)
	st, err := os.Stat(filepath.Join(dir, mailstore.FileName))
	if err != nil {
		t.Fatal(err)
	}
	if st.Size() > 2<<20 {
		t.Errorf("got a fresh store of %d bytes, want at most 2 MiB", st.Size())
	}
}

// TestReadersNeverSeeHalfABatch reads while entries are applied and snapshots restored: a batch of two stores
// shows both or none.
func TestReadersNeverSeeHalfABatch(t *testing.T) {
	s := open(t, t.TempDir())
	acc := storetest.NewAccount("history")
	s.ApplyBatch(batches(1, history(t)[:2], 1))
	early := snapshot(t, s)
	entries := 30
	done := make(chan error, 2)
	stop := make(chan struct{})
	for range 2 {
		go func() {
			for {
				select {
				case <-stop:
					done <- nil
					return
				default:
				}
				p, err := s.ReadAfter(acc.Mailbox(), []envelope.Namespace{envelope.Sync}, 0, 0, 0)
				if err != nil || len(p.Envelopes)%2 != 0 {
					done <- fmt.Errorf("got %d envelopes (%v), want an even number", len(p.Envelopes), err)
					return
				}
			}
		}()
	}
	for round := range 2 {
		for i := range entries {
			now := storetest.Epoch + 10_000 + unixms.Time(i)
			r := acc.Request(acc.Authority(1),
				envelope.Store{Namespace: envelope.Sync,
					Body: []byte{byte(i), 1}},
				envelope.Store{Namespace: envelope.Sync, Body: []byte{byte(i), 2}})
			signed := storetest.Signer(envelope.LabelRequest, acc.Authority(1))(ident.NodeID{1}, [32]byte{},
				now, r.Encode())
			c := statemachine.EncodeCommand(&statemachine.Request{Stamp: statemachine.Stamp{Time: now,
				Clock: now}, Ingress: statemachine.Ingress{Node: ident.NodeID{1}, Signed: signed}})
			res := s.ApplyBatch([]mailstore.Batch{{Index: uint64(3 + i), Term: 1, Commands: [][]byte{c}}})
			if err := res[0][0].(statemachine.Result).Response.Err(); err != nil {
				t.Fatalf("round %d, entry %d: %v", round, i, err)
			}
		}
		if err := s.Restore(bytes.NewReader(early)); err != nil {
			t.Fatalf("restore: %v", err)
		}
	}
	close(stop)
	for range 2 {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}
