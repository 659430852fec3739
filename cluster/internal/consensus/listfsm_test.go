package consensus

import (
	"encoding/gob"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"
)

// listFSM is a state machine that remembers its commands. It stands for one with durable state: it outlives
// the groups that a test opens on it.
type listFSM struct {
	mu          sync.Mutex
	changed     *sync.Cond
	state       listState
	snapshots   int
	restores    int
	snapshotted chan struct{} // one per snapshot written, if not nil
}

func newListFSM() *listFSM {
	f := &listFSM{}
	f.changed = sync.NewCond(&f.mu)
	return f
}

// ApplyBatch answers each command with "<command>@<position>". It panics on an entry that is out of order,
// which a group must not let through.
func (f *listFSM) ApplyBatch(batches []Batch) [][]any {
	f.mu.Lock()
	defer f.mu.Unlock()
	results := make([][]any, len(batches))
	for i, b := range batches {
		if b.Index <= f.state.Index {
			panic(fmt.Sprintf("entry %d applied after %d", b.Index, f.state.Index))
		}
		f.state.Index, f.state.Term = b.Index, b.Term
		for _, c := range b.Commands {
			f.state.Commands = append(f.state.Commands, string(c))
			results[i] = append(results[i], fmt.Sprintf("%s@%d", c, len(f.state.Commands)))
		}
	}
	f.changed.Broadcast()
	return results
}

func (f *listFSM) Applied() (uint64, uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state.Index, f.state.Term
}

func (f *listFSM) Snapshot() (Snapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.snapshots++
	s := f.state
	s.Commands = slices.Clone(s.Commands)
	return listSnapshot{s, f.snapshotted}, nil
}

func (f *listFSM) Restore(r io.Reader) error {
	var s listState
	if err := gob.NewDecoder(r).Decode(&s); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.restores++
	f.state = s
	f.changed.Broadcast()
	return nil
}

type listSnapshot struct {
	state listState
	done  chan struct{}
}

func (s listSnapshot) Persist(w io.Writer) error { return gob.NewEncoder(w).Encode(s.state) }

func (s listSnapshot) Release() {
	if s.done != nil {
		s.done <- struct{}{}
	}
}

func (f *listFSM) commands() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.state.Commands)
}

// wait returns once ok holds for the commands.
func (f *listFSM) wait(t testing.TB, what string, ok func(commands []string) bool) {
	t.Helper()
	expired := false
	timer := time.AfterFunc(patience, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		expired = true
		f.changed.Broadcast()
	})
	defer timer.Stop()
	f.mu.Lock()
	defer f.mu.Unlock()
	for !ok(f.state.Commands) {
		if expired {
			t.Fatalf("state machine never %s: has %d commands at %d", what, len(f.state.Commands),
				f.state.Index)
		}
		f.changed.Wait()
	}
}

func (f *listFSM) waitFor(t testing.TB, command string) {
	t.Helper()
	f.wait(t, "applied "+command, func(c []string) bool { return slices.Contains(c, command) })
}
