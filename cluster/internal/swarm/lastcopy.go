package swarm

import (
	"context"
	"crypto/sha256"
	"hash"
	"io"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/internal/fault"
)

// OpenCopy returns everything that this replica has, committed or not, in the format of a snapshot. It needs no leader
// and writes nothing to the disk. Reading fails once the replica closes. Only a replica that is known to be incomplete
// leaves out the records that no peer supplies.
//
// Errors: Unavailable (also if it turns out to be incomplete), Corrupt, ctx's, and those of the disk.
func (r *Replica) OpenCopy(ctx context.Context) (consensus.Sum, io.ReadCloser, error) {
	if r.store.Healing() != "" {
		return r.openCopy(ctx)
	}
	return r.openWhileIntact(ctx, r.openCopy)
}

// OpenSnapshot is consensus.Group.OpenSnapshot, but fails with Unavailable if the replica turns out to be incomplete.
func (r *Replica) OpenSnapshot(ctx context.Context) (consensus.Sum, io.ReadCloser, error) {
	return r.openWhileIntact(ctx, r.group.OpenSnapshot)
}

// repairPatience is how long a backup waits for a repair of its source. That is enough for one from parity.
const repairPatience = 5 * time.Second

// openWhileIntact calls open, which reads all records and so waits for the repair of the damage that it finds. If that
// lasts, another replica is the better source.
func (r *Replica) openWhileIntact(ctx context.Context,
	open func(context.Context) (consensus.Sum, io.ReadCloser, error)) (consensus.Sum, io.ReadCloser, error) {
	type result struct {
		sum   consensus.Sum
		state io.ReadCloser
		err   error
	}
	reading, abandon := context.WithCancel(ctx)
	defer abandon()
	opened := make(chan result)
	go func() { // a read that waits for a peer ends with the repair of its segment, or when the store closes
		sum, state, err := open(reading)
		select {
		case opened <- result{sum, state, err}:
		case <-reading.Done():
			if err == nil {
				_ = state.Close()
			}
		}
	}()
	for intactAt := time.Now(); time.Since(intactAt) < repairPatience; {
		select {
		case res := <-opened:
			return res.sum, res.state, res.err
		case <-ctx.Done():
			return consensus.Sum{}, nil, ctx.Err()
		case <-time.After(time.Second):
		}
		if r.store.Healing() == "" {
			intactAt = time.Now()
		}
	}
	return consensus.Sum{}, nil, fault.New(fault.Unavailable, "read the copy of swarm "+r.id.String(), "it is being repaired")
}

func (r *Replica) openCopy(ctx context.Context) (consensus.Sum, io.ReadCloser, error) {
	fork, err := r.store.Fork()
	if err != nil {
		return consensus.Sum{}, nil, err
	}
	persist := func(w io.Writer) error {
		if _, err := w.Write(consensus.StatePrefix(fork.Applied())); err != nil {
			return err
		}
		return fork.Persist(w)
	}
	digest := &countingHash{Hash: sha256.New(), ctx: ctx}
	if err = r.applyLog(fork); err == nil {
		err = persist(digest)
	}
	if err != nil {
		fork.Release()
		return consensus.Sum{}, nil, err
	}
	sum := consensus.Sum{Size: digest.size, Digest: [32]byte(digest.Sum(nil))}
	sum.Index, sum.Term = fork.Applied()
	state, w := io.Pipe()
	go func() {
		defer fork.Release()
		stop := context.AfterFunc(fork.Context(), func() { w.CloseWithError(consensus.ErrClosed) })
		defer stop()
		w.CloseWithError(persist(w))
	}()
	return sum, state, nil
}

// applyLog applies the rest of the replica's log to a fork of its store.
func (r *Replica) applyLog(fork *mailstore.Fork) error {
	applied, _ := fork.Applied()
	if err := r.group.EachBatch(applied, func(b consensus.Batch) error { return fork.Apply(mailstore.Batch(b)) }); err != nil {
		return err
	}
	if applied, _ = fork.Applied(); applied == 0 {
		return fault.New(fault.Unavailable, "read the copy of swarm "+r.id.String(), "it is empty")
	}
	return nil
}

// countingHash is a hash that counts its input, and refuses it once ctx has ended.
type countingHash struct {
	hash.Hash
	ctx  context.Context
	size uint64
}

func (h *countingHash) Write(b []byte) (int, error) {
	if err := h.ctx.Err(); err != nil {
		return 0, err
	}
	h.size += uint64(len(b))
	return h.Hash.Write(b)
}
