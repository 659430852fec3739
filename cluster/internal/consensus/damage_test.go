package consensus

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// filledLog makes a log of several segments, in writes of several entries, and returns its directory and how
// many entries it has.
func filledLog(t testing.TB) (dir string, last uint64) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "log")
	w, err := openWAL(dir, modelSegment, newLogger(discard), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	m := &logModel{first: 1, round: make(map[uint64]int)}
	for round := range 25 {
		logs := m.entries(round, 1+round%4, 700+37*round)
		if err := w.StoreLogs(logs); err != nil {
			t.Fatal(err)
		}
		m.store(logs, round)
	}
	if err := errors.Join(w.SetUint64([]byte("CurrentTerm"), 7), w.Close()); err != nil {
		t.Fatal(err)
	}
	return dir, m.last
}

// unharmed reports whether a log opens with every entry as it was written.
func unharmed(dir string, last uint64) error {
	w, err := openWAL(dir, modelSegment, newLogger(discard), nil, nil)
	if err != nil {
		return err
	}
	defer w.Close()
	if got, err := w.LastIndex(); err != nil || got != last {
		return errors.Join(err, errLost)
	}
	for i := uint64(1); i <= last; i++ {
		var l raft.Log
		if err := w.GetLog(i, &l); err != nil {
			return err
		}
		if !bytes.Equal(l.Data, modelData(i, int(l.Term), len(l.Data))) {
			return errLost
		}
	}
	return nil
}

var errLost = errors.New("entries are gone or changed in silence")

// One flipped bit anywhere in any file of a log that was closed or killed is found, or harms nothing: never
// is an entry lost or changed in silence.
func TestAnyFlippedBitOfALogIsFound(t *testing.T) {
	dir, last := filledLog(t)
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(files) < 4 {
		t.Fatalf("got files %v, %v, want a table and several segments", files, err)
	}
	found := 0
	rapid.Check(t, func(t *rapid.T) {
		path := rapid.SampledFrom(files).Draw(t, "file")
		good, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		used := max(1, len(bytes.TrimRight(good, "\x00")))
		at := rapid.IntRange(0, used-1).Draw(t, "byte")
		copied, err := os.MkdirTemp("", "flip")
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(copied)
		if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		bad := bytes.Clone(good)
		bad[at] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
		if err := os.WriteFile(filepath.Join(copied, filepath.Base(path)), bad, 0o600); err != nil {
			t.Fatal(err)
		}
		switch err := unharmed(copied, last); {
		case errors.Is(err, fault.Corrupt):
			found++
		case err != nil:
			t.Fatalf("byte %d of %d in %s: %v", at, used, filepath.Base(path), err)
		}
	})
	if found == 0 {
		t.Error("no flipped bit was found")
	}
}

func TestMissingOrCutLogFilesAreFound(t *testing.T) {
	dir, last := filledLog(t)
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range files {
		good, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if len(bytes.TrimRight(good, "\x00")) == 0 {
			continue // nothing was written to the newest segment yet
		}
		for name, harm := range map[string]func() error{
			"gone":  func() error { return os.Remove(path) },
			"empty": func() error { return os.Truncate(path, 0) },
			"cut":   func() error { return os.Truncate(path, int64(len(good)/2)) },
			"a sector of zeros": func() error {
				return os.WriteFile(path,
					append(make([]byte, min(512, len(good))), good[min(512, len(good)):]...), 0o600)
			},
		} {
			if err := harm(); err != nil {
				t.Fatal(err)
			}
			if err := unharmed(dir, last); !errors.Is(err, fault.Corrupt) {
				t.Errorf("%s is %s: got %v, want corrupt", filepath.Base(path), name, err)
			}
			if err := os.WriteFile(path, good, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := unharmed(dir, last); err != nil {
		t.Errorf("log as it was: %v", err)
	}
}

// harmSegments flips a bit in every kilobyte of a log's segments.
func harmSegments(t *testing.T, dir string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "log", "*.wal"))
	if err != nil || len(files) == 0 {
		t.Fatalf("got segments %v, %v", files, err)
	}
	for _, path := range files {
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		for at := int64(100); at < 100<<10; at += 1 << 10 {
			var b [1]byte
			if _, err := f.ReadAt(b[:], at); err != nil {
				t.Fatal(err)
			}
			b[0] ^= 16
			if _, err := f.WriteAt(b[:], at); err != nil {
				t.Fatal(err)
			}
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLeaderSendsNoDamagedEntry(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) { cfg.CacheBytes = 1 })
		leader := c.leader()
		behind := others(c, leader)[0]
		behind.crash()
		rest := others(c, behind)
		for i := range 20 {
			c.propose(string(bigCommand(i, 5000)), rest...)
		}
		leader = c.leader(rest...)
		harmSegments(t, leader.dir)
		behind.start()
		select {
		case err := <-leader.fatal:
			if !errors.Is(err, fault.Corrupt) {
				t.Errorf("got %v, want corrupt", err)
			}
		case <-time.After(patience):
			t.Fatal("the damage was never found")
		}
		healthy := others(c, leader)
		c.propose("after", healthy...)
		got := c.converge("after", healthy...)
		for i := range 20 {
			if !slices.Contains(got, string(bigCommand(i, 5000))) {
				t.Errorf("command %d is gone", i)
			}
		}
		leader.crash()
		if _, err := Open(Config{Group: testGroup, Self: leader.id, Dir: leader.dir, FSM: leader.fsm,
			Mux: leader.mux}); !errors.Is(err, fault.Corrupt) {
			t.Errorf("open again: got %v, want corrupt", err)
		}
	})
}

// When a majority has lost everything, the last replica goes on alone if its owner says so, with all that can
// be read of it.
func TestLastReplicaRecreatesItsGroup(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, harm := range map[string]func(t *testing.T, m *member){
		"as it was": func(*testing.T, *member) {},
		"without its state": func(t *testing.T, m *member) {
			m.fsm = newListFSM()
		},
		"without its table": func(t *testing.T, m *member) {
			if err := os.Remove(filepath.Join(m.dir, "log", walMetaFile)); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				c := startCluster(t, 3, nil)
				for i := range 20 {
					if i == 10 {
						if err := c.leader().group.TakeSnapshot(t.Context()); err != nil {
							t.Fatal(err)
						}
					}
					c.propose(string(testCommand(i)))
				}
				c.converge(string(testCommand(19)))
				last := c.members[2]
				for _, m := range c.members {
					m.crash()
				}
				harm(t, last)
				last.id.Incarnation++
				if err := ForceNewGroup(Config{Group: testGroup, Self: last.id, Dir: last.dir, FSM: last.fsm,
					Mux: last.mux}); err != nil {
					t.Fatal(err)
				}
				last.start()
				c.propose("after", last)
				got := c.converge("after", last)
				for i := range 20 {
					if !slices.Contains(got, string(testCommand(i))) {
						t.Errorf("command %d is gone", i)
					}
				}
			})
		})
	}
}

func FuzzTable(f *testing.F) {
	b, err := encodeWALMeta(walMetaContent{Votes: map[string][]byte{"CurrentTerm": {1}}, Made: 3})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := decodeWALMeta(b); err == nil {
			if _, err := encodeWALMeta(c); err != nil {
				t.Errorf("what was read does not encode: %v", err)
			}
		}
	})
}
