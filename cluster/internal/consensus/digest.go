package consensus

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
)

// The digest of a snapshot costs a read of the whole state, and only a transfer or a backup needs it. Replicas
// therefore compute that of a large kept snapshot on request, and a leader sends such a snapshot only once the others
// can confirm it: a follower that rejects one must still read all of it.

// smallState is the size in bytes up to which a snapshot gets its digest when it is taken.
const smallState = 4 << 20

// RequestDigest starts to compute the digest of the newest snapshot, if that ends at the given entry and has none.
func (g *Group) RequestDigest(index uint64) {
	sum := g.Snapshot()
	if sum.Index == 0 || sum.Index != index || sum.HasDigest() || !g.digesting.CompareAndSwap(false, true) {
		return
	}
	g.spawn(func() {
		defer g.digesting.Store(false)
		if _, err := g.snaps.computeDigest(g.ctx, sum); err != nil && g.ctx.Err() == nil {
			g.cfg.Logger.Warn("cannot compute the digest of the snapshot", "err", err)
		}
	})
}

// computeDigest reads a snapshot, and records its digest if it is still the newest.
func (s *snapshotStore) computeDigest(ctx context.Context, of Sum) (digest [32]byte, err error) {
	_, r, err := s.Open(snapshotID(&raft.SnapshotMeta{Index: of.Index, Term: of.Term}))
	if err != nil {
		return digest, err
	}
	defer r.Close()
	if digest, err = digestOfState(r, func(int) error { return ctx.Err() }); err != nil {
		return digest, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest.Sum == of {
		s.latest.Digest = digest
	}
	return digest, nil
}

var (
	errDigesting = fault.New(fault.Unavailable, "send snapshot", "other replicas are computing its digest")
	errDiffers   = fault.New(fault.Unavailable, "send snapshot", unconfirmed)
)

// ReadyToConfirm returns nil unless a follower is sure to reject the snapshot that ends at an entry. others is as for
// Confirm, without the replicas whose log does not reach that entry, and replicas counts the voters.
// Errors: Unavailable.
func ReadyToConfirm(index, term uint64, others []Sum, replicas int) error {
	ready, digesting := 0, 0
	for _, s := range others {
		switch {
		case s.Index != index || s.Term != term:
		case s.HasDigest():
			ready++
		default:
			digesting++
		}
	}
	switch {
	case ready >= min(replicas/2, len(others)):
		return nil
	case digesting > 0:
		return errDigesting
	case ready == 0:
		return errDiffers
	}
	return nil
}

// beforeSend postpones a large snapshot that the follower would reject; Raft tries again. It reports whether the follower
// has fetched the state.
func (g *Group) beforeSend(to raft.ServerID, c *raft.InstallSnapshotRequest) (fetched bool, _ error) {
	if g.cfg.BeforeSend == nil || c.Size <= snapshotPrefix+smallState {
		return false, nil
	}
	err := g.cfg.BeforeSend(nodeOf(to), c.LastLogIndex, c.LastLogTerm)
	switch {
	case err == nil:
		return g.offer(to, c)
	case errors.Is(err, errDigesting):
		g.snaps.use()
	case errors.Is(err, errDiffers):
		g.sentSnapshot(to, err)
	}
	return false, err
}
