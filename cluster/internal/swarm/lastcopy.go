package swarm

import (
	"context"
	"crypto/sha256"
	"hash"
	"io"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/internal/fault"
)

// OpenCopy returns everything that this replica has, committed or not, in the format of a snapshot. It needs no leader
// and writes nothing to the disk. Reading fails once the replica closes.
//
// Errors: Unavailable, Corrupt, and those of the disk.
func (r *Replica) OpenCopy() (consensus.Sum, io.ReadCloser, error) {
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
	digest := &countingHash{Hash: sha256.New()}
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

// countingHash is a hash that counts its input.
type countingHash struct {
	hash.Hash
	size uint64
}

func (h *countingHash) Write(b []byte) (int, error) {
	h.size += uint64(len(b))
	return h.Hash.Write(b)
}
