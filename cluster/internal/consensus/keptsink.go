package consensus

import (
	"crypto/sha256"
	"errors"
	"io"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
)

// keptSink writes one snapshot of a Keeper: with keep, from the leader with Write, or with a fetched state. It holds
// snapshotStore.writing until it is closed or cancelled.
type keptSink struct {
	store *snapshotStore
	meta  raft.SnapshotMeta
	state *keptState // nil until the Keeper has it
	done  bool

	// Set by the first Write.
	pipe     *io.PipeWriter
	received chan error // receives once, after state was set
}

func (k *keptSink) ID() string { return snapshotID(&k.meta) }

// keep makes this a snapshot that the replica takes itself.
func (k *keptSink) keep(c captured) (err error) {
	k.meta.Index, k.meta.Term = c.index, c.term
	k.state, err = k.store.keep(c)
	return err
}

// Write passes bytes from the leader to the Keeper.
func (k *keptSink) Write(p []byte) (int, error) {
	if k.pipe == nil {
		r, w := io.Pipe()
		k.pipe, k.received = w, make(chan error, 1)
		go func() {
			err := k.receive(r)
			r.CloseWithError(err)
			k.received <- err
		}()
	}
	n, err := k.pipe.Write(p)
	k.meta.Size += int64(n)
	return n, err
}

func (k *keptSink) receive(r io.Reader) (err error) {
	state, sum := new(keptState), sha256.New()
	if _, err := io.ReadFull(r, state.prefix[:]); err != nil {
		return fault.New(fault.Corrupt, "receive snapshot", "ends within its prefix")
	}
	sum.Write(state.prefix[:])
	if state.Kept, err = k.store.keeper.Receive(io.TeeReader(r, sum)); err != nil {
		return err
	}
	sum.Sum(state.digest[:0])
	k.state = state
	return nil
}

// Close writes the snapshot's file. It does nothing after Cancel or Close.
func (k *keptSink) Close() error {
	if k.done {
		return nil
	}
	if err := k.finish(); err != nil {
		return errors.Join(err, k.Cancel())
	}
	k.done = true
	defer func() { <-k.store.writing }()
	sum := Sum{Index: k.meta.Index, Term: k.meta.Term, Size: snapshotPrefix + k.state.Size, Digest: k.state.digest}
	return k.store.add(sum, k.state.Kept)
}

func (k *keptSink) finish() error {
	if k.pipe != nil {
		if err := k.endReceiving(nil); err != nil {
			return err
		}
		got := Sum{Index: k.meta.Index, Term: k.meta.Term, Size: uint64(k.meta.Size), Digest: k.state.digest}
		if err := k.store.checkReceived(got); err != nil {
			return err
		}
	}
	if k.state == nil {
		return k.finishFetched()
	}
	return k.store.writeKept(&k.meta, k.state)
}

// finishFetched writes the file of a snapshot whose state was fetched. That may be in use already, if the leader repeats
// its call, so a failure must not drop it.
func (k *keptSink) finishFetched() error {
	state := k.store.fetchedAt(Position{Term: k.meta.Term, Index: k.meta.Index})
	if state == nil {
		return fault.New(fault.Corrupt, "receive snapshot", "it is empty")
	}
	if err := k.store.keeper.CheckKept(state.Name, func(int) error { return nil }); err != nil {
		k.store.fetched.Store(nil) // another snapshot may have pruned it
		return err
	}
	if err := k.store.writeKept(&k.meta, state); err != nil {
		return err
	}
	k.state = state
	return nil
}

// endReceiving ends the stream with an error, or nil, and returns the outcome of receive.
func (k *keptSink) endReceiving(why error) error {
	k.pipe.CloseWithError(why)
	k.pipe = nil
	return <-k.received
}

// Cancel drops the snapshot.
func (k *keptSink) Cancel() error {
	if k.done {
		return nil
	}
	k.done = true
	defer func() { <-k.store.writing }()
	if k.pipe != nil {
		_ = k.endReceiving(io.ErrUnexpectedEOF)
	}
	if k.state == nil {
		return nil
	}
	return k.store.keeper.Drop(k.state.Name)
}
