package dirservice

import (
	"crypto/sha256"
	"encoding/binary"
	"io"
	"sync"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/unixms"
)

// dirFSM adapts dirstate to consensus. Its state is in memory: a restart replays the snapshot and the log.
type dirFSM struct {
	mu          sync.Mutex
	state       *dirstate.State
	index, term uint64
	changed     notify.Broadcast // fired after every batch that changed the state

	opened  unixms.Time
	onOrder func(dirstate.Command)
}

func newDirFSM(f *directory.ClusterFile, now unixms.Time, onOrder func(dirstate.Command)) *dirFSM {
	return &dirFSM{state: dirstate.New(f), opened: now, onOrder: onOrder}
}

func (f *dirFSM) ApplyBatch(batches []consensus.Batch) [][]any {
	out, accepted := f.apply(batches)
	for _, c := range accepted {
		f.announce(c)
	}
	return out
}

// announce passes on a command if it is an order, and not one from before the start that the log replays.
func (f *dirFSM) announce(command []byte) {
	c, _ := dirstate.Decode(command) // the state has accepted it
	var at unixms.Time
	switch c := c.(type) {
	case *dirstate.Operate:
		at = c.Now
	case *dirstate.Enroll:
		at = c.Now
	}
	if at > f.opened {
		f.onOrder(c)
	}
}

func (f *dirFSM) apply(batches []consensus.Batch) (out [][]any, accepted [][]byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	out = make([][]any, len(batches))
	for i, b := range batches {
		for _, c := range b.Commands {
			result := f.state.Apply(c)
			out[i] = append(out[i], result)
			if result.Err == nil {
				accepted = append(accepted, c)
			}
		}
		f.index, f.term = b.Index, b.Term
	}
	f.changed.Fire()
	return out, accepted
}

func (f *dirFSM) Applied() (index, term uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.index, f.term
}

// dirSnapshot is the encoded state and its log position.
type dirSnapshot []byte

func (s dirSnapshot) Persist(w io.Writer) error {
	_, err := w.Write(s)
	return err
}

func (dirSnapshot) Release() {}

func (f *dirFSM) Snapshot() (consensus.Snapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return dirSnapshot(AppendPosition(f.state.Snapshot(), f.index, f.term)), nil
}

// Digest implements consensus.Hasher.
func (f *dirFSM) Digest() ([32]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return sha256.Sum256(f.state.Snapshot()), nil
}

func (f *dirFSM) Restore(r io.Reader) error {
	b, err := io.ReadAll(io.LimitReader(r, dirstate.MaxSnapshot+17))
	if err != nil {
		return fault.Wrap(fault.Unavailable, "restore directory snapshot", err)
	}
	b, index, term, err := cutPosition(b)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.state.Restore(b); err != nil {
		return err
	}
	f.index, f.term = index, term
	f.changed.Fire()
	return nil
}

// with runs read under the lock of the state and returns a channel that is closed at the next change.
func (f *dirFSM) with(read func(*dirstate.State)) <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	read(f.state)
	return f.changed.Watch()
}

// A snapshot is the encoded state followed by 17 bytes: version u8 | index u64 | term u64.
const positionVersion = 1

// AppendPosition appends the trailer of a directory snapshot to b.
func AppendPosition(b []byte, index, term uint64) []byte {
	b = append(b, positionVersion)
	b = binary.BigEndian.AppendUint64(b, index)
	return binary.BigEndian.AppendUint64(b, term)
}

func cutPosition(b []byte) (state []byte, index, term uint64, err error) {
	if len(b) < 17 || b[len(b)-17] != positionVersion {
		return nil, 0, 0, fault.New(fault.Corrupt, "restore directory snapshot", "malformed trailer")
	}
	p := b[len(b)-16:]
	return b[:len(b)-17], binary.BigEndian.Uint64(p), binary.BigEndian.Uint64(p[8:]), nil
}
