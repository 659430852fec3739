package consensus

import (
	"encoding/binary"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
)

// adapter implements raft.FSM over an FSM. It unpacks batched commands, skips entries that the FSM applied
// before a restart, and prefixes snapshots with the FSM's applied index.
type adapter struct {
	fsm FSM
	// restored is called after the state was replaced by that of a snapshot, with the last entry in it.
	restored func(index, term uint64) error
	// onUndecodable is called with a committed entry that does not decode.
	onUndecodable func(index uint64, err error)
	// halted reports whether Raft may have read a damaged entry. Nothing is applied after that.
	halted func() bool
	// onCheck is called after a consistency check was applied.
	onCheck func(*raft.Log)
	// captured is called when held was set. The channel receives the result of writing it.
	captured func(taken chan error)
	// committed, if not nil, is called with the last index of each batch before it is applied.
	committed func(index uint64)

	restoredName string // of the last kept state that was restored

	mu   sync.Mutex
	held *captured // the state at the last checkpoint; nil once Raft has it
	late bool      // it was dropped, see holdLimit
}

// holdLimit is how long a captured state may block the state machine. A store that grows waits for all
// readers, including the captured state, which Raft fetches on the same blocked goroutine. The state is then
// dropped, and the next checkpoint captures another.
const holdLimit = time.Second

// ApplyBatch applies committed entries. An entry that does not decode is skipped on every replica. Followers
// reject such entries, but one that is already in a log must not crash the process at every start.
func (a *adapter) ApplyBatch(logs []*raft.Log) []any {
	results := make([]any, len(logs))
	if a.halted() {
		return results
	}
	if a.committed != nil && len(logs) > 0 {
		a.committed(logs[len(logs)-1].Index)
	}
	applied, _ := a.fsm.Applied()
	batches := make([]Batch, 0, len(logs))
	apply := func(end int) { // the batches belong to the entries before end
		if len(batches) > 0 {
			if a.holds() {
				defer time.AfterFunc(holdLimit, a.drop).Stop()
			}
			for i, r := range a.fsm.ApplyBatch(batches) {
				results[end-len(batches)+i] = r
			}
			batches = batches[:0]
		}
	}
	for i, l := range logs {
		if l.Index <= applied {
			continue
		}
		b := Batch{Index: l.Index, Term: l.Term}
		isCheck := l.Type == raft.LogCommand && isConsistencyCheck(l.Data)
		if l.Type == raft.LogCommand && !isCheck {
			commands, err := decodeEntry(l.Data)
			if err != nil {
				a.onUndecodable(l.Index, err)
			}
			b.Commands = commands
		}
		batches = append(batches, b)
		if isCheck {
			apply(i + 1)
			a.onCheck(l)
		}
		if isCheckpoint(l) {
			apply(i + 1)
			results[i] = a.capture()
		}
	}
	apply(len(logs))
	return results
}

// Apply applies one entry.
func (a *adapter) Apply(l *raft.Log) any { return a.ApplyBatch([]*raft.Log{l})[0] }

// snapshotPrefix is the size of the prefix before the FSM's state in a snapshot: the index and term of the
// last applied batch, then those of the snapshot, which are higher if the log had entries that the FSM never
// sees.
const snapshotPrefix = 32

// Snapshot returns the state captured at the last checkpoint.
func (a *adapter) Snapshot() (raft.FSMSnapshot, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.held
	switch {
	case a.late:
		return nil, fault.New(fault.Unavailable, "snapshot", "the state could not grow while it was read")
	case s == nil:
		return nil, raft.ErrNothingNewToSnapshot
	}
	a.held = nil
	return s, nil
}

type captured struct {
	Snapshot
	index, term uint64
}

// Persist writes the snapshot to a sink of the snapshot store, which the caller closes or cancels.
func (c captured) Persist(to raft.SnapshotSink) error {
	switch to := to.(type) {
	case *keptSink:
		return to.keep(c)
	case *sink:
		to.endAt(c.index, c.term)
		if _, err := to.Write(c.prefix()); err != nil {
			return err
		}
		return c.Snapshot.Persist(to)
	}
	return fault.New(fault.Internal, "write snapshot", "into a %T", to)
}

func (c captured) prefix() []byte { return StatePrefix(c.index, c.term) }

// StatePrefix returns the bytes that precede the state of an FSM at an entry, in a snapshot or a backup.
func StatePrefix(index, term uint64) (prefix []byte) {
	for _, n := range []uint64{index, term, index, term} {
		prefix = binary.BigEndian.AppendUint64(prefix, n)
	}
	return prefix
}

// Restore replaces the state with a snapshot's.
func (a *adapter) Restore(r io.ReadCloser) error {
	const op = "restore snapshot"
	var prefix [snapshotPrefix]byte
	if _, err := io.ReadFull(r, prefix[:]); err != nil {
		return fault.New(fault.Corrupt, op, "ends within its prefix")
	}
	number := func(i int) uint64 { return binary.BigEndian.Uint64(prefix[8*i:]) }
	if wrapper, ok := r.(raft.ReadCloserWrapper); ok {
		r = wrapper.WrappedReadCloser()
	}
	var err error
	if kept, ok := r.(*keptReader); ok {
		err = a.restoreKept(kept, number(0))
	} else {
		err = a.fsm.Restore(r)
	}
	if err != nil {
		return err
	}
	if index, term := a.fsm.Applied(); index != number(0) || term != number(1) {
		return fault.New(fault.Corrupt, op, "state machine is at %d of term %d, want %d of term %d", index,
			term, number(0), number(1))
	}
	return a.restored(number(2), number(3))
}

// restoreKept restores a kept state, unless the FSM has just done so. A leader repeats a call that took too long, and the
// repetition must be quick.
func (a *adapter) restoreKept(kept *keptReader, applied uint64) error {
	if now, _ := a.fsm.Applied(); now == applied && a.restoredName == kept.name {
		return nil
	}
	if err := kept.store.keeper.RestoreKept(kept.name); err != nil {
		return err
	}
	a.restoredName = kept.name
	return nil
}
