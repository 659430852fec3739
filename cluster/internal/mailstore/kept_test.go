package mailstore_test

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// keep keeps a snapshot, and returns it with its stream.
func keep(t rapid.TB, s *mailstore.Store) (mailstore.Kept, []byte) {
	t.Helper()
	snap, err := s.Snapshot()
	must(t, err)
	defer snap.Release()
	var stream bytes.Buffer
	must(t, snap.Persist(&stream))
	kept, err := snap.Keep()
	must(t, err)
	return kept, stream.Bytes()
}

func readKept(s *mailstore.Store, name string) ([]byte, error) {
	r, err := s.OpenKept(name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func manyRows(n byte) map[byte][]byte {
	rows := make(map[byte][]byte)
	for key := range n {
		rows[key] = rowOf(key, time.Hour)
	}
	return rows
}

// Whatever happens to the store, each kept snapshot reads as it was taken, and nothing else holds on to a segment.
func TestKeptSnapshotsOutliveChanges(t *testing.T) {
	testenv.Extended(t)
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		files{}.writeTo(t, dir)
		s, rows := openSmall(t, dir), make(map[byte][]byte)
		defer func() { _ = s.Crash() }()
		type state struct {
			stream []byte
			rows   map[byte][]byte
		}
		kept, taken := make(map[string]state), []state(nil)
		choose := func(t *rapid.T) string {
			if len(kept) == 0 {
				t.Skip("nothing is kept")
			}
			names := slices.Sorted(maps.Keys(kept))
			return names[rapid.IntRange(0, len(names)-1).Draw(t, "snapshot")]
		}
		t.Repeat(map[string]func(*rapid.T){
			"change": func(t *rapid.T) {
				n := rapid.Byte().Draw(t, "content")
				next := rapid.MapOfN(rapid.ByteRange(0, 30), rapid.SampledFrom([][]byte{nil, rowOf(n, 0),
					rowOf(n, time.Hour), make([]byte, 16)}), 5, 20).Draw(t, "changes")
				change(t, s, next)
				maps.Copy(rows, next)
			},
			"keep": func(t *rapid.T) {
				k, stream := keep(t, s)
				if k.Size != uint64(len(stream)) {
					t.Fatalf("got size %d, want %d", k.Size, len(stream))
				}
				kept[k.Name] = state{stream, maps.Clone(rows)}
				taken = append(taken, kept[k.Name])
			},
			"receive": func(t *rapid.T) {
				if len(taken) == 0 {
					t.Skip("nothing was taken")
				}
				from := taken[rapid.IntRange(0, len(taken)-1).Draw(t, "stream")]
				if cut := rapid.Bool().Draw(t, "cut"); cut {
					if _, err := s.Receive(bytes.NewReader(from.stream[:len(from.stream)-1])); err == nil {
						t.Fatal("a cut stream was received")
					}
					return
				}
				k, err := s.Receive(bytes.NewReader(from.stream))
				must(t, err)
				kept[k.Name] = from
			},
			"restore": func(t *rapid.T) {
				name := choose(t)
				must(t, s.RestoreKept(name))
				rows = maps.Clone(kept[name].rows)
			},
			"prune": func(t *rapid.T) {
				name := choose(t)
				must(t, s.Prune(name))
				kept = map[string]state{name: kept[name]}
			},
			"crash": func(t *rapid.T) {
				must(t, s.Crash())
				must(t, mailstore.CheckFile(dir, func(int) error { return nil }))
				s = openSmall(t, dir)
			},
		})
		wantRows(t, s, rows)
		for name, want := range kept {
			if got, err := readKept(s, name); err != nil || !bytes.Equal(got, want.stream) {
				t.Fatalf("snapshot %s: got %d bytes, %v, want the %d that were kept", name, len(got), err, len(want.stream))
			}
		}
		for key := range rows {
			rows[key] = nil
		}
		change(t, s, rows)
		must(t, s.Prune(""))
		if left := segmentsOf(t, dir); len(left) > 0 || s.Freed() > 0 {
			t.Errorf("got segments %q and %d bytes to free in an empty store", left, s.Freed())
		}
	})
}

func TestOpenSnapshotKeepsOnlyItsOwnSegments(t *testing.T) {
	dir := t.TempDir()
	s, rows := openSmall(t, dir), manyRows(20)
	defer s.Close()
	change(t, s, rows)
	kept, stream := keep(t, s)
	own := segmentsOf(t, dir)
	r, err := s.OpenKept(kept.Name)
	must(t, err)
	rows = manyRows(200)
	change(t, s, rows)
	for key := range rows {
		rows[key] = nil
	}
	change(t, s, rows)
	must(t, s.Prune(""))
	if got := segmentsOf(t, dir); len(got) != len(own) {
		t.Errorf("got the segments %q, want %q", got, own)
	}
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, stream) {
		t.Errorf("got %d bytes, %v, want the %d that were kept", len(got), err, len(stream))
	}
	must(t, r.Close())
	if got := segmentsOf(t, dir); len(got) > 0 {
		t.Errorf("got the segments %q after Close", got)
	}
}

func TestSnapshotsShareEnvelopesWithTheStore(t *testing.T) {
	leader, dir := openSmall(t, t.TempDir()), t.TempDir()
	defer leader.Close()
	follower, rows := openSmall(t, dir), manyRows(100)
	defer follower.Close()
	change(t, leader, rows)
	change(t, follower, rows)
	before := filesOf(t, dir).inSegments()
	own, _ := keep(t, follower)
	if got := filesOf(t, dir).inSegments(); got != before || own.Bytes > own.Size/20 {
		t.Errorf("got %d more bytes in segments, and an outline of %d bytes for %d", got-before, own.Bytes, own.Size)
	}
	rows[7], rows[150] = rowOf(200, time.Hour), rowOf(150, 0)
	change(t, leader, map[byte][]byte{7: rows[7], 150: rows[150]})
	sent, stream := keep(t, leader)
	received, err := follower.Receive(bytes.NewReader(stream))
	must(t, err)
	must(t, follower.RestoreKept(received.Name))
	wantRows(t, follower, rows)
	if got := filesOf(t, dir).inSegments() - before; got > 3*rowSize {
		t.Errorf("got %d more bytes in segments, want those of the 2 new rows", got)
	}
	if received.Checksum != sent.Checksum || received.Checksum == own.Checksum {
		t.Errorf("got checksums %x, then %x, want another and then %x", own.Checksum, received.Checksum, sent.Checksum)
	}
}

func TestBorrowedSnapshotIsReusedExceptWhereItIsDamaged(t *testing.T) {
	damaged, dir := t.TempDir(), t.TempDir()
	s, rows := openSmall(t, damaged), manyRows(100)
	change(t, s, rows)
	_, stream := keep(t, s)
	must(t, s.Close())
	flipIn(t, damaged, rows[55][100:])
	must(t, os.Remove(segmentsOf(t, damaged)[0]))
	must(t, mailstore.Borrow(dir, damaged))
	s = openSmall(t, dir)
	defer s.Close()
	borrowed := filesOf(t, dir).inSegments()
	must(t, s.Restore(bytes.NewReader(stream)))
	if got := filesOf(t, dir).inSegments() - borrowed; got > 12*rowSize {
		t.Errorf("wrote %d bytes, want only the 11 damaged rows", got)
	}
	must(t, s.Prune(""))
	wantRows(t, s, rows)
}

func TestAnyDamageOfAnOutlineIsFound(t *testing.T) {
	dir := t.TempDir()
	s := openSmall(t, dir)
	defer s.Close()
	change(t, s, manyRows(3))
	kept, _ := keep(t, s)
	path := filepath.Join(dir, "outlines", kept.Name+".outline")
	whole, err := os.ReadFile(path)
	must(t, err)
	for at := range whole {
		flipped := bytes.Clone(whole)
		flipped[at] ^= 0x10
		for harm, b := range map[string][]byte{"flipped": flipped, "cut": whole[:at]} {
			must(t, os.WriteFile(path, b, 0o600))
			_, read := readKept(s, kept.Name)
			checked := s.CheckKept(kept.Name, func(int) error { return nil })
			if !errors.Is(read, fault.Corrupt) || !errors.Is(checked, fault.Corrupt) {
				t.Fatalf("%s at byte %d: got %v and %v, want corrupt", harm, at, read, checked)
			}
		}
	}
	wantRows(t, s, manyRows(3))
}

func FuzzOutlineTrailer(f *testing.F) {
	dir := f.TempDir()
	s := open(f, dir)
	change(f, s, manyRows(1))
	kept, _ := keep(f, s)
	b, err := os.ReadFile(filepath.Join(dir, "outlines", kept.Name+".outline"))
	must(f, err)
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		if again, err := mailstore.ReadTrailer(b); err == nil && len(again) > len(b) {
			t.Errorf("got a trailer of %d bytes from %d", len(again), len(b))
		}
	})
}

// Half of the mail is deleted, evenly, so that no segment is sparse. No entry follows.
func TestIdleStoreCompactsItself(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		dir := t.TempDir()
		s, err := mailstore.Open(dir, mailstore.Options{SegmentBytes: 10 * rowSize,
			Budget: &mailstore.Budget{Bytes: 5 * rowSize}})
		must(t, err)
		defer s.Close()
		rows, gone := manyRows(200), make(map[byte][]byte)
		change(t, s, rows)
		for key := byte(0); key < 200; key += 2 {
			gone[key] = nil
		}
		change(t, s, gone)
		time.Sleep(time.Minute)
		if got, want := filesOf(t, dir).inSegments(), 135*rowSize; got > want {
			t.Errorf("segments have %d bytes, want at most %d", got, want)
		}
		maps.Copy(rows, gone)
		wantRows(t, s, rows)
	})
}

func TestLastCopyLosesOnlyItsDamagedEnvelopes(t *testing.T) {
	testenv.Slow(t)
	inbox := func(t rapid.TB, s *mailstore.Store) []envelope.Envelope {
		page, err := s.ReadAfter(storetest.NewAccount("history").Mailbox(),
			[]envelope.Namespace{envelope.Inbox, envelope.Certs}, 0, 0, 0)
		must(t, err)
		return page.Envelopes
	}
	source, _, _, _ := filled(t)
	whole, paths, dir := filesOf(t, source), segmentsOf(t, source), t.TempDir()
	want := inbox(t, open(t, source))
	rapid.Check(t, func(t *rapid.T) {
		whole.writeTo(t, dir)
		s := openSmall(t, dir)
		kept, _ := keep(t, s)
		must(t, s.Close())
		name := rapid.SampledFrom(paths).Draw(t, "segment")[len(source)+1:]
		b := bytes.Clone(whole[name])
		at, most := rapid.IntRange(0, len(b)-1).Draw(t, "byte"), 1
		cut := rapid.Bool().Draw(t, "cut")
		if cut {
			b, most = b[:at], 40
		} else {
			b[at] ^= 1
		}
		must(t, os.WriteFile(filepath.Join(dir, name), b, 0o600))
		must(t, os.RemoveAll(filepath.Join(dir, "parity")))
		lost := 0
		repair := func(from mailstore.Sources) error {
			from.Kept = kept.Name
			from.OnLoss = func(loss mailstore.Loss) error {
				lost += loss[envelope.Inbox]
				return nil
			}
			return mailstore.Repair(t.Context(), dir, mailstore.Options{}, from)
		}
		withOthers := repair(mailstore.Sources{})
		if lost > 0 {
			t.Fatal("envelopes were given up although there are other replicas")
		}
		if err := repair(mailstore.Sources{LastCopy: true}); cut != errors.Is(err, fault.Corrupt) || cut && lost > 0 {
			t.Fatalf("without the operator: got %v and %d lost, want to stop only for a truncated file", err, lost)
		}
		must(t, repair(mailstore.Sources{LastCopy: true, Accepted: true}))
		if lost > 0 && !errors.Is(withOthers, fault.Corrupt) {
			t.Fatalf("with other replicas: got %v, want corrupt", withOthers)
		}
		s = openSmall(t, dir)
		defer s.Close()
		must(t, s.Audit())
		got := inbox(t, s)
		if lost > most || len(got) < len(want)-lost {
			t.Errorf("got %d of %d envelopes and %d reported lost, want at most %d lost", len(got), len(want), lost, most)
		}
		for _, e := range got {
			if !slices.ContainsFunc(want, func(w envelope.Envelope) bool { return w.Seq == e.Seq && bytes.Equal(w.Body, e.Body) }) {
				t.Errorf("envelope %d has changed", e.Seq)
			}
		}
		far := statemachine.Stamp{Time: storetest.Epoch + 1e9, Clock: storetest.Epoch + 1e9}
		s.ApplyBatch([]mailstore.Batch{{Index: 99, Term: 3,
			Commands: [][]byte{statemachine.EncodeCommand(&statemachine.Expire{Stamp: far, UpTo: far.Time, Max: 100})}}})
		must(t, s.Audit())
	})
}
