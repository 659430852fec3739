package mailstore_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/mailstore/storetest"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// filled makes a store with some mail, closes it, and returns its directory, the entries in it, its file, and
// a snapshot.
func filled(t testing.TB) (dir string, entries []mailstore.Batch, file, state []byte) {
	t.Helper()
	dir, entries = t.TempDir(), batches(1, history(t), 8)
	s := open(t, dir)
	for _, e := range entries {
		s.ApplyBatch([]mailstore.Batch{e})
		state = snapshot(t, s) // which is a commit each time
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(filepath.Join(dir, mailstore.FileName))
	if err != nil {
		t.Fatal(err)
	}
	return dir, entries, file, state
}

// TestDamagedFileIsNeverServed flips bits all over a file and cuts it at many places. Either the store finds
// it, or it has all rows once the log was played again.
func TestDamagedFileIsNeverServed(t *testing.T) {
	dir, entries, whole, want := filled(t)
	path, files := filepath.Join(dir, mailstore.FileName), filesOf(t, dir)
	used := len(bytes.TrimRight(whole, "\x00"))
	random := rand.New(rand.NewPCG(11, 4))
	damage := map[string]func(b []byte) []byte{
		"one bit": func(b []byte) []byte { b[random.IntN(used)] ^= 1 << random.IntN(8); return b },
		"a zeroed sector": func(b []byte) []byte {
			at := random.IntN(used) &^ 511
			clear(b[at : at+512])
			return b
		},
		"a page in another's place": func(b []byte) []byte {
			pages := used / 4096
			copy(b[4096*random.IntN(pages):], b[4096*random.IntN(pages):][:4096])
			return b
		},
		"a cut":        func(b []byte) []byte { return b[:random.IntN(used)] },
		"noise":        func(b []byte) []byte { b[random.IntN(used)] = byte(random.Uint32()); return b },
		"no meta page": func(b []byte) []byte { b[20] ^= 1; b[4096+20] ^= 1; return b },
		"empty":        func([]byte) []byte { return nil },
	}
	rounds := 40
	if testing.Short() {
		rounds = 5
	}
	found := 0
	for what, f := range damage {
		for round := range rounds {
			files.writeTo(t, dir)
			if err := os.WriteFile(path, f(bytes.Clone(whole)), 0o600); err != nil {
				t.Fatal(err)
			}
			s, err := mailstore.Open(dir, mailstore.Options{Budget: &mailstore.Budget{Bytes: 1}})
			if errors.Is(err, fault.Corrupt) {
				found++
				continue
			}
			if err != nil {
				t.Fatalf("%s, round %d: got %v, want corrupt", what, round, err)
			}
			s.ApplyBatch(entries)
			if !bytes.Equal(snapshot(t, s), want) {
				t.Errorf("%s, round %d: the store opened, with other rows", what, round)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if found < 3*rounds {
		t.Errorf("got %d damaged files of %d found: the test missed the rows", found, len(damage)*rounds)
	}
}

// TestPagesAreReadAsTheyWereOrNotAtAll flips single bits in every page, most of them in what bbolt itself
// trusts.
func TestPagesAreReadAsTheyWereOrNotAtAll(t *testing.T) {
	testenv.Slow(t)
	dir, _, whole, _ := filled(t)
	root, size := mailstore.Trees(t, filepath.Join(dir, mailstore.FileName))
	want, err := mailstore.ReadPages(whole, root, size)
	if err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(11, 5))
	found := 0
	for page := 2 * size; page < len(bytes.TrimRight(whole, "\x00")); page += size {
		for range 50 {
			at, bit := page+random.IntN(96), byte(1)<<random.IntN(8)
			whole[at] ^= bit
			if got, err := mailstore.ReadPages(whole, root, size); err != nil {
				found++
			} else if got != want {
				t.Errorf("bit %x of byte %d of page %d: got other rows", bit, at%size, page/size)
			}
			whole[at] ^= bit
		}
	}
	if found == 0 {
		t.Error("no damage was found: the test missed the trees")
	}
}

func FuzzPages(f *testing.F) {
	dir, _, whole, _ := filled(f)
	root, size := mailstore.Trees(f, filepath.Join(dir, mailstore.FileName))
	f.Add(bytes.TrimRight(whole, "\x00"), uint8(root))
	f.Fuzz(func(t *testing.T, file []byte, root uint8) {
		_, err := mailstore.ReadPages(file, uint64(root), size)
		if err != nil && !errors.Is(err, fault.Corrupt) {
			t.Errorf("got %v, want corrupt", err)
		}
	})
}

func TestDamageUnderARunningStoreTakesItOutOfUse(t *testing.T) {
	acc := storetest.NewAccount("history")
	inbox := []envelope.Namespace{envelope.Inbox}
	body := bytes.Repeat([]byte{39}, 100) // inside the newest message
	flipBody := func(t *testing.T, path string) {
		removeParity(t, filepath.Dir(path))
		flipIn(t, filepath.Dir(path), body)
	}
	noSegments := func(t *testing.T, path string) {
		for _, segment := range segmentsOf(t, filepath.Dir(path)) {
			if err := os.Remove(segment); err != nil {
				t.Fatal(err)
			}
		}
	}
	cut := func(size int64) func(*testing.T, string) {
		return func(t *testing.T, path string) {
			if err := os.Truncate(path, size); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, damage := range map[string]func(*testing.T, string){
		"a flipped bit without parity": flipBody, "cut to two pages": cut(2 * 4096), "cut to nothing": cut(0),
		"no segments": noSegments,
	} {
		t.Run(name, func(t *testing.T) {
			dir, entries, _, _ := filled(t)
			path := filepath.Join(dir, mailstore.FileName)
			told := make(chan error, 8) // the healer may report the damage from its own goroutine
			s, err := mailstore.Open(dir, mailstore.Options{OnFatal: func(err error) { told <- err }})
			if err != nil {
				t.Fatalf("open: %v", err)
			}
			damage(t, path)
			for range 2 {
				if _, err := s.ReadAfter(acc.Mailbox(), inbox, 0, 0, 0); !errors.Is(err, fault.Corrupt) {
					t.Errorf("read: got %v, want corrupt", err)
				}
			}
			res := s.ApplyBatch([]mailstore.Batch{{Index: 99, Commands: entries[0].Commands}})
			if got := res[0][0].(statemachine.Result); !errors.Is(got.Err, fault.Corrupt) {
				t.Errorf("apply: got %v, want corrupt", got.Err)
			}
			if _, err := s.Snapshot(); !errors.Is(err, fault.Corrupt) {
				t.Errorf("snapshot: got %v, want corrupt", err)
			}
			if index, _ := s.Applied(); index == 99 {
				t.Error("a failed store moved its applied index")
			}
			if first := <-told; len(told) > 0 || !errors.Is(first, fault.Corrupt) {
				t.Errorf("got the fatal error %v and %d more, want one: corrupt", first, len(told))
			}
			// A snapshot of a sound replica heals it.
			sound := open(t, t.TempDir())
			sound.ApplyBatch(entries)
			if err := s.Restore(bytes.NewReader(snapshot(t, sound))); err != nil {
				t.Fatalf("restore: %v", err)
			}
			if err := s.Audit(); err != nil {
				t.Errorf("check after restore: %v", err)
			}
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestCheckFindsDamageInUnreadData(t *testing.T) {
	dir, _, _, _ := filled(t)
	told := make(chan error, 8) // the healer may report the damage from its own goroutine
	s, err := mailstore.Open(dir, mailstore.Options{OnFatal: func(err error) { told <- err }})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	total := 0
	count := func(n int) error { total += n; return nil }
	if err := s.Check(count); err != nil || total < 80_000 {
		t.Errorf("got %v after %d bytes, want a sound store of 80,000 at least", err, total)
	}
	stop := errors.New("enough")
	if err := s.Check(func(int) error { return stop }); !errors.Is(err, stop) || len(told) > 0 {
		t.Errorf("got %v and %d fatal errors, want the check stopped", err, len(told))
	}
	flipIn(t, dir, bytes.Repeat([]byte{30}, 100))
	if err := s.Check(count); !errors.Is(err, fault.Corrupt) || len(told) > 0 || s.Check(count) != nil {
		t.Errorf("a deleted record: got %v and %d fatal errors, want corrupt once, and the store in use", err, len(told))
	}
	removeParity(t, dir)
	flipIn(t, dir, bytes.Repeat([]byte{39}, 100))
	if err := s.Check(count); !errors.Is(err, fault.Corrupt) {
		t.Errorf("got %v, want corrupt", err)
	}
	_ = s.Close() // which waits for the healer
	if len(told) != 1 {
		t.Errorf("got %d fatal errors, want 1", len(told))
	}
}

func flip(t *testing.T, path string, at int64, b byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{b}, at); err != nil {
		t.Fatal(err)
	}
}

func TestDiscardedStoreIsReplaced(t *testing.T) {
	dir := t.TempDir()
	_ = open(t, dir).Close()
	path := filepath.Join(dir, mailstore.FileName)
	flip(t, path, 0, 0xff)
	flip(t, path, 16, 0xff)
	flip(t, path, 4096+16, 0xff)
	if _, err := mailstore.Open(dir, mailstore.Options{}); !errors.Is(err, fault.Corrupt) {
		t.Fatalf("got %v, want corrupt", err)
	}
	if err := mailstore.Repair(t.Context(), dir, mailstore.Options{}, mailstore.Sources{Log: true, LogAlone: true}); err != nil {
		t.Fatal(err)
	}
	if index, _ := open(t, dir).Applied(); index != 0 {
		t.Errorf("got applied %d, want an empty store", index)
	}
	if _, err := os.Stat(filepath.Join(dir, "aside", mailstore.FileName)); err != nil {
		t.Errorf("the damaged file is gone: %v", err)
	}
}
