package mailstore_test

import (
	"bytes"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// peer is another store as a mailstore.Peer.
type peer struct {
	*mailstore.Store
	alter func(key, row []byte) // changes a copy of each whole row
	down  atomic.Bool
	sent  int
	limit int // it breaks off after that many bytes; 0: never
}

var errDown = errors.New("the peer is down")

func (p *peer) send(n int) error {
	if p.down.Load() || p.limit > 0 && p.sent+n > p.limit {
		return errDown
	}
	if p.limit > 0 {
		p.sent += n
	}
	return nil
}

func (p *peer) Records(_ context.Context, references [][]byte, headers bool, row func([]byte) error) error {
	i := 0
	return p.Store.Records(references, headers, func(b []byte) error {
		key := references[i][:len(references[i])-20]
		i++
		if p.alter != nil && b != nil {
			if headers {
				return row(nil)
			}
			b = bytes.Clone(b)
			p.alter(key, b)
		}
		if err := p.send(len(b)); err != nil {
			return err
		}
		return row(b)
	})
}

func (p *peer) Outline(_ context.Context, name string, offset uint64, to io.Writer) error {
	var all bytes.Buffer
	if err := p.ReadOutline(name, offset, &all); err != nil {
		return err
	}
	for b := range slices.Chunk(all.Bytes(), 100) {
		if err := p.send(len(b)); err != nil {
			return err
		}
		if _, err := to.Write(b); err != nil {
			return err
		}
	}
	return nil
}

// forge changes the bytes of a row at an offset without changing its checksum, by adding the CRC's polynomial.
func forge(at int) func(key, row []byte) {
	return func(_, row []byte) {
		before := crc32.Checksum(row, crc32.MakeTable(crc32.Castagnoli))
		subtle.XORBytes(row[at:], row[at:], []byte{0xf1, 0x76, 0xec, 0x05, 0x01})
		if crc32.Checksum(row, crc32.MakeTable(crc32.Castagnoli)) != before {
			panic("the forgery has another checksum")
		}
	}
}

func withPeers(t *testing.T, dir string, peers ...mailstore.Peer) *mailstore.Store {
	t.Helper()
	s, err := mailstore.Open(dir, mailstore.Options{Peers: func() []mailstore.Peer { return peers }})
	must(t, err)
	t.Cleanup(func() { _ = s.Crash() })
	return s
}

func intactPeer(t *testing.T) *peer {
	dir, _, _, _ := filled(t)
	return &peer{Store: open(t, dir)}
}

func removeParity(t rapid.TB, dir string) { must(t, os.RemoveAll(filepath.Join(dir, "parity"))) }

func unmetered(int) error { return nil }

func TestAnyBlockOfASegmentIsHealedWithoutAPeer(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	s, rows := open(t, dir), make(map[byte][]byte)
	for key := range byte(30) {
		rows[key] = append(rowOf(key, time.Hour), bytes.Repeat([]byte{key}, int(key%4)*5003)...)
		change(t, s, map[byte][]byte{key: rows[key]})
	}
	path := segmentsOf(t, dir)[0]
	whole, err := os.ReadFile(path)
	must(t, err)
	rapid.Check(t, func(t *rapid.T) {
		b := bytes.Clone(whole)
		at := rapid.IntRange(0, len(b)-1).Draw(t, "offset")
		fill := rapid.ByteRange(100, 110).Draw(t, "fill")
		copy(b[at:], bytes.Repeat([]byte{fill}, rapid.SampledFrom([]int{5, 512, 4096}).Draw(t, "length")))
		must(t, os.WriteFile(path, b, 0o600))
		if err := s.Check(unmetered); errors.Is(err, fault.Corrupt) == bytes.Equal(b, whole) {
			t.Fatalf("check: got %v", err)
		}
		if got, _ := os.ReadFile(path); !bytes.Equal(got, whole) {
			t.Fatal("the segment is not as it was")
		}
	})
	wantRows(t, s, rows)
}

func TestVitalRecordsOutlastAllSegments(t *testing.T) {
	for name, prepare := range map[string]func(t *testing.T, s *mailstore.Store){
		"as written":       func(*testing.T, *mailstore.Store) {},
		"from a snapshot":  func(t *testing.T, s *mailstore.Store) { must(t, s.Restore(bytes.NewReader(snapshot(t, s)))) },
		"after an upgrade": func(t *testing.T, s *mailstore.Store) { must(t, s.DropSpares()) },
	} {
		t.Run(name, func(t *testing.T) {
			dir, rows := t.TempDir(), make(map[byte][]byte)
			for key := range byte(30) {
				rows[key] = rowOf(key, 0)
			}
			s := openSmall(t, dir)
			change(t, s, rows)
			prepare(t, s)
			must(t, s.Close())
			must(t, openSmall(t, dir).Close())
			must(t, os.RemoveAll(filepath.Join(dir, "segments")))
			must(t, mailstore.Repair(t.Context(), dir, mailstore.Options{}, mailstore.Sources{LastCopy: true, Accepted: true,
				OnLoss: func(loss mailstore.Loss) error { return fmt.Errorf("lost %v", loss) }}))
			wantRows(t, open(t, dir), rows)
		})
	}
}

func TestRecordsOfPeersAreVerified(t *testing.T) {
	for name, at := range map[string]int{"hash": 0, "key": 16, "time": 33, "expiry": 41, "body": 100} {
		t.Run(name, func(t *testing.T) {
			testenv.Slow(t)
			liar := intactPeer(t)
			liar.alter = forge(at)
			dir, _, _, want := filled(t)
			must(t, os.RemoveAll(filepath.Join(dir, "segments")))
			s := withPeers(t, dir, liar)
			_, err := s.ReadAfter(storetest.NewAccount("history").Mailbox(), []envelope.Namespace{envelope.Inbox}, 0, 0, 0)
			if !errors.Is(err, fault.Corrupt) {
				t.Errorf("with only the liar: got %v, want corrupt", err)
			}
			s.Interrupt()
			must(t, s.DropSpares()) // only another peer can then contradict the time
			must(t, s.Crash())
			if !bytes.Equal(snapshot(t, withPeers(t, dir, liar, intactPeer(t))), want) {
				t.Error("the state has changed")
			}
		})
	}
}

func TestStoreServesTheRestWhileItsPeerIsDown(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		other := intactPeer(t)
		other.down.Store(true)
		dir, _, _, want := filled(t)
		must(t, os.Truncate(segmentsOf(t, dir)[0], 100))
		s, m := withPeers(t, dir, other), storetest.NewAccount("history").Mailbox()
		time.Sleep(time.Hour)
		_, damaged := s.ReadAfter(m, []envelope.Namespace{envelope.Inbox}, 0, 0, 0)
		_, intact := s.ReadAfter(m, []envelope.Namespace{envelope.Certs}, 0, 0, 0)
		if !errors.Is(damaged, fault.Unavailable) || intact != nil || s.Healing() != "0000000001.seg" {
			t.Errorf("got %v and %v while it heals %q, want only the damaged records unavailable", damaged, intact, s.Healing())
		}
		other.down.Store(false)
		time.Sleep(time.Minute)
		other.down.Store(true)
		must(t, s.Audit())
		if s.Healing() != "" || !bytes.Equal(snapshot(t, s), want) {
			t.Errorf("it still heals %q, or its state has changed", s.Healing())
		}
	})
}

func TestRepairOfOneLostSegmentFindsTheOthers(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		other, dir := intactPeer(t), t.TempDir()
		other.down.Store(true)
		s, err := mailstore.Open(dir, mailstore.Options{SegmentBytes: 10 * rowSize,
			Peers: func() []mailstore.Peer { return []mailstore.Peer{other} }})
		must(t, err)
		defer s.Close()
		change(t, s, manyRows(100))
		kept, _ := keep(t, s)
		all := segmentsOf(t, dir)
		must(t, errors.Join(os.Remove(all[0]), os.Remove(all[len(all)-1])))
		r, err := s.OpenKept(kept.Name)
		must(t, err)
		defer r.Close()
		_, err = io.CopyN(io.Discard, r, 2*rowSize)
		if got := s.Healing(); !errors.Is(err, fault.Unavailable) || !strings.Contains(got, filepath.Base(all[len(all)-1])) {
			t.Errorf("got %v while it heals %q, want the last of %q among them", err, got, all)
		}
	})
}

func TestDamageToADeletedRecordStopsNoCompaction(t *testing.T) {
	dir := t.TempDir()
	s, rows := openSmall(t, dir), manyRows(10)
	defer s.Close()
	change(t, s, rows)
	flipIn(t, dir, rows[1][100:])
	removeParity(t, dir)
	gone := make(map[byte][]byte)
	for key := range byte(9) {
		gone[key] = nil
	}
	change(t, s, gone)
	wantRows(t, s, map[byte][]byte{9: rows[9]})
	if got := filesOf(t, dir).inSegments(); got > 2*rowSize {
		t.Errorf("got %d bytes in segments, want one row", got)
	}
}

func TestUnreadableFileIsNoProofOfDamage(t *testing.T) {
	dir, _, _, want := filled(t)
	path := segmentsOf(t, dir)[0]
	must(t, errors.Join(os.Rename(path, path+"-away"), os.Mkdir(path, 0o700))) // every read of it fails
	err := mailstore.Repair(t.Context(), dir, mailstore.Options{}, mailstore.Sources{LastCopy: true})
	if !errors.Is(err, fault.Corrupt) || !strings.Contains(err.Error(), "unreadable: "+filepath.Base(path)) {
		t.Fatalf("got %v, want the file named", err)
	}
	must(t, errors.Join(os.Remove(path), os.Rename(path+"-away", path)))
	if !bytes.Equal(snapshot(t, open(t, dir)), want) {
		t.Error("the state has changed")
	}
}

func TestFileThatReturnsAfterItsLossIsSetAside(t *testing.T) {
	dir, _, _, _ := filled(t)
	path, away := segmentsOf(t, dir)[0], filepath.Join(dir, "away")
	must(t, os.Rename(path, away))
	must(t, mailstore.Repair(t.Context(), dir, mailstore.Options{}, mailstore.Sources{LastCopy: true, Accepted: true,
		OnLoss: func(mailstore.Loss) error { return nil }}))
	s := open(t, dir)
	change(t, s, manyRows(3))
	must(t, errors.Join(s.Close(), os.Rename(away, path)))
	wantRows(t, open(t, dir), manyRows(3))
	if st, err := os.Stat(filepath.Join(dir, "aside", filepath.Base(path))); err != nil || st.Size() == 0 {
		t.Errorf("the file is gone: %v", err)
	}
}

// However often the line breaks or the follower is killed, nothing is sent twice.
func TestFetchResumesAndTakesOnlyMissingRecords(t *testing.T) {
	testenv.Extended(t)
	leader, rows, dir := open(t, t.TempDir()), manyRows(60), t.TempDir()
	change(t, leader, rows)
	offered, stream := keep(t, leader)
	rapid.Check(t, func(t *rapid.T) {
		files{}.writeTo(t, dir)
		s, had := openSmall(t, dir), rapid.ByteRange(0, 60).Draw(t, "rows")
		defer func() { _ = s.Crash() }()
		change(t, s, manyRows(had))
		change(t, s, map[byte][]byte{100: rowOf(100, 0)})
		from := &peer{Store: leader}
		var kept mailstore.Kept
		var done, total uint64
		for err := errDown; err != nil; {
			if !errors.Is(err, errDown) {
				t.Fatal(err)
			}
			if rapid.Bool().Draw(t, "killed") {
				must(t, s.Crash())
				s = openSmall(t, dir)
			}
			from.limit += rapid.SampledFrom([]int{20_000, 5000, 700}).Draw(t, "bytes")
			kept, err = s.Fetch(t.Context(), from, offered, true, func(d, n uint64) { done, total = d, n })
		}
		if want := int(offered.Bytes) + int(60-had)*(rowSize+4); from.sent != want || done != total {
			t.Errorf("got %d bytes sent and progress %d of %d, want %d", from.sent, done, total, want)
		}
		if got, err := readKept(s, kept.Name); err != nil || !bytes.Equal(got, stream) {
			t.Fatalf("got another snapshot, %v", err)
		}
		must(t, errors.Join(s.Prune(kept.Name), s.RestoreKept(kept.Name)))
		wantRows(t, s, rows)
		if _, err := os.Stat(filepath.Join(dir, "incoming")); err == nil || filesOf(t, dir).inSegments() > 61*rowSize {
			t.Error("files of the transfer are left")
		}
	})
}

func FuzzReferences(f *testing.F) {
	dir, _, _, _ := filled(f)
	s := open(f, dir)
	f.Add(make([]byte, 35))
	f.Fuzz(func(t *testing.T, b []byte) {
		if err := s.Records([][]byte{b}, false, func([]byte) error { return nil }); err != nil && !errors.Is(err, fault.Invalid) {
			t.Errorf("got %v, want invalid", err)
		}
	})
}

func TestTreeThatWindowsHasGrownIsTrimmed(t *testing.T) {
	dir, _, _, want := filled(t)
	path := filepath.Join(dir, mailstore.FileName)
	must(t, os.Truncate(path, 4<<30))
	got := snapshot(t, open(t, dir))
	if st, err := os.Stat(path); err != nil || st.Size() > 8<<20 || !bytes.Equal(got, want) {
		t.Errorf("got %d bytes, %v, want a small file with the same state", st.Size(), err)
	}
}

// The record could be healed if the disk gave its parity.
func TestNothingIsGivenUpWhileReadsFail(t *testing.T) {
	dir, _, _, want := filled(t)
	flipIn(t, dir, bytes.Repeat([]byte{39}, 100))
	path := filepath.Join(dir, "parity", "0000000001.par")
	must(t, errors.Join(os.Rename(path, path+"-away"), os.Mkdir(path, 0o700)))
	from := mailstore.Sources{LastCopy: true, OnLoss: func(mailstore.Loss) error { return nil }}
	if err := mailstore.Repair(t.Context(), dir, mailstore.Options{}, from); !errors.Is(err, fault.Corrupt) {
		t.Fatalf("got %v, want corrupt", err)
	}
	must(t, errors.Join(os.Remove(path), os.Rename(path+"-away", path)))
	if !bytes.Equal(snapshot(t, open(t, dir)), want) {
		t.Error("the state has changed")
	}
}

func TestSparesAreTakenFromADamagedTree(t *testing.T) {
	dir, rows := t.TempDir(), map[byte][]byte{1: rowOf(1, 0), 2: rowOf(2, 0)}
	s := openSmall(t, dir)
	change(t, s, rows)
	kept, _ := keep(t, s)
	must(t, errors.Join(s.Close(), os.RemoveAll(filepath.Join(dir, "segments"))))
	removeParity(t, dir)
	flip(t, filepath.Join(dir, mailstore.FileName), 16, 0xff)
	flip(t, filepath.Join(dir, mailstore.FileName), int64(os.Getpagesize())+16, 0xff)
	must(t, mailstore.Repair(t.Context(), dir, mailstore.Options{}, mailstore.Sources{Kept: kept.Name, LastCopy: true,
		Accepted: true, OnLoss: func(loss mailstore.Loss) error { return fmt.Errorf("lost %v", loss) }}))
	wantRows(t, open(t, dir), rows)
}
