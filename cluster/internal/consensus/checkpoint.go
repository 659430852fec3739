package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// A snapshot replaces a replica's whole state, so it must not be accepted from the leader alone. All replicas
// take their snapshots after the same entries, the checkpoints. Equal states encode to equal bytes, so a
// replica that is offered a snapshot asks the others for their digests, and installs only what a majority
// has.
//
// A checkpoint is a configuration entry. These are rare, and the leader can append the unchanged configuration at
// any time.
//
// Raft snapshots whatever state is current when it asks. The state is therefore captured when the checkpoint
// is applied, Raft is asked for a snapshot at once and given the captured state, and the file records its
// real last entry.

// isCheckpoint reports whether every replica takes a snapshot after an entry. The first entry only creates
// the group, which has no state yet.
func isCheckpoint(l *raft.Log) bool { return l.Type == raft.LogConfiguration && l.Index > 1 }

// renewAfter is the least time between two snapshots taken because the others had none to compare.
const renewAfter = time.Minute

// Sum identifies the contents of a snapshot, for comparison between replicas.
type Sum struct {
	Index, Term uint64   // the last entry in it
	Size        uint64   // the size of the state
	Digest      [32]byte // its SHA-256; zero if that is computed on request, see RequestDigest
}

// HasDigest reports whether the digest was computed.
func (s Sum) HasDigest() bool { return s.Digest != [32]byte{} }

// unconfirmed is the error of a replica that cannot compare a snapshot. Leaders match this text, so it is
// part of the protocol.
const unconfirmed = "the snapshot is not confirmed by other replicas"

// TakeSnapshot makes every replica take a snapshot and compact its log, and waits until this one has. This
// replica must lead.
func (g *Group) TakeSnapshot(ctx context.Context) error {
	f := g.raft.AddVoter(g.id(), raft.ServerAddress(g.id()), 0, timeoutOf(ctx)) // it is already a voter
	if err := g.await(ctx, "snapshot", f); err != nil {
		return err
	}
	taken, ok := f.(raft.ApplyFuture).Response().(chan error) // Raft passes on the adapter's result
	if !ok {
		return fault.New(fault.Internal, g.op("snapshot"), "the state was not captured")
	}
	select {
	case err := <-taken:
		return err
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, g.op("snapshot"), ctx.Err())
	case <-g.ctx.Done():
		return fault.Wrap(fault.Unavailable, g.op("snapshot"), ErrClosed)
	}
}

// capture holds the state at a checkpoint until Raft fetches it, and returns a channel for the outcome. It
// runs on the state machine's goroutine.
func (a *adapter) capture() chan error {
	taken := make(chan error, 1)
	a.release()
	s, err := a.fsm.Snapshot()
	if err != nil {
		taken <- err
		return taken
	}
	index, term := a.fsm.Applied()
	a.mu.Lock()
	a.held, a.late = &captured{Snapshot: s, index: index, term: term}, false
	a.mu.Unlock()
	a.captured(taken)
	return taken
}

func (a *adapter) holds() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held != nil
}

// release drops a captured state that Raft has not fetched.
func (a *adapter) release() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.releaseLocked()
}

// drop releases the captured state because it blocks the state machine.
func (a *adapter) drop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.late = a.releaseLocked()
}

func (a *adapter) releaseLocked() bool {
	s := a.held
	a.held = nil
	if s != nil {
		s.Release()
	}
	return s != nil
}

// captured asks Raft to write the captured state.
func (g *Group) captured(taken chan error) {
	g.log.snapshotBegins()
	g.spawn(func() {
		select {
		case <-g.opened:
		case <-g.ctx.Done():
			return
		}
		err := g.await(g.ctx, "snapshot", g.raft.Snapshot())
		if errors.Is(err, raft.ErrNothingNewToSnapshot) {
			err = nil // a later checkpoint came before Raft asked
		}
		if err != nil && g.ctx.Err() == nil {
			g.cfg.Logger.Warn("snapshot failed", "err", err)
		}
		taken <- err
	})
}

// confirm checks the leader's snapshot against those of the other replicas.
func (g *Group) confirm(c *raft.InstallSnapshotRequest) error {
	at := Position{Term: c.LastLogTerm, Index: c.LastLogIndex}
	if c.Size == 0 && g.snaps.fetchedAt(at) != nil {
		return nil // Fetch has confirmed it
	}
	want, err := g.confirmedSum(nodeOf(raft.ServerID(c.ID)), at, uint64(c.Size))
	if err == nil {
		g.snaps.expect(want)
	}
	return err
}

// confirmedSum returns the Sum that a leader's snapshot must have, or nil if any is acceptable. Errors: Unavailable.
func (g *Group) confirmedSum(leader ident.NodeID, at Position, size uint64) (*Sum, error) {
	if g.cfg.Validator == nil {
		return nil, nil
	}
	if own := g.Snapshot(); own.Index == at.Index && own.Term == at.Term && own.HasDigest() {
		return &own, nil // the answer to an earlier call was lost, or the file was copied by hand
	}
	want, err := g.cfg.Validator.Snapshot(leader, at.Index, at.Term)
	if err == nil && want != nil && want.Size != size {
		err = fault.New(fault.Unavailable, "", "has %d bytes, want %d", size, want.Size)
	}
	if err == nil {
		return want, nil
	}
	err = fault.New(fault.Unavailable, g.op("install snapshot in"), "%s: %v", unconfirmed, err)
	g.cfg.Logger.Warn("replica cannot catch up", "leader", leader.Short(), "err", err)
	return nil, err
}

// checkSnapshotIsAhead refuses a snapshot that would undo committed entries. Errors: Unavailable.
func (g *Group) checkSnapshotIsAhead(index uint64) error {
	if now := g.Committed(); index < now {
		return fault.New(fault.Unavailable, g.op("install snapshot in"), "ends at entry %d, this replica has %d", index, now)
	}
	return nil
}

// snapshotFailure records why a follower rejected a snapshot that it needs.
type snapshotFailure struct {
	term uint64 // in which this replica led
	err  error
}

// sentSnapshot records whether a follower accepted a snapshot. It takes a new one if the others had none to
// compare.
func (g *Group) sentSnapshot(to raft.ServerID, err error) {
	g.mu.Lock()
	delete(g.snapshotFailures, to)
	if err != nil {
		g.snapshotFailures[to] = snapshotFailure{g.raft.CurrentTerm(), err}
	}
	g.mu.Unlock()
	if err == nil || !strings.Contains(err.Error(), unconfirmed) {
		return
	}
	g.mu.Lock()
	due := time.Since(g.renewed) > renewAfter
	if due {
		g.renewed = time.Now()
	}
	g.mu.Unlock()
	if due {
		g.spawn(g.snapshot)
	}
}

// snapshotFailuresLocked returns the errors of followers that reject this leader's snapshot.
func (g *Group) snapshotFailuresLocked() (out []error) {
	for _, s := range g.raft.GetConfiguration().Configuration().Servers {
		if u, ok := g.snapshotFailures[s.ID]; ok && u.term == g.raft.CurrentTerm() {
			out = append(out,
				fmt.Errorf("node %s cannot catch up, it rejects the snapshot: %w", nodeOf(s.ID).Short(),
					u.err))
		}
	}
	return out
}

// lostSnapshot records that a snapshot is damaged.
func (g *Group) lostSnapshot(err error) {
	g.cfg.Logger.Warn("snapshot is damaged, the leader will take another", "err", err)
	g.missing.Store(true)
	g.spawn(func() {
		select {
		case <-g.opened:
			g.replaceSnapshot()
		case <-g.ctx.Done():
		}
	})
}

// replaceSnapshot replaces a damaged snapshot if this replica leads, since a follower may need it.
func (g *Group) replaceSnapshot() {
	if g.missing.Load() && g.IsLeader() && g.missing.CompareAndSwap(true, false) {
		g.spawn(g.snapshot)
	}
}

// Snapshot returns the Sum of the newest snapshot. It is zero if there is none, it has no usable state, or it has not
// been read yet.
func (g *Group) Snapshot() Sum {
	sum, _ := g.SnapshotChecksum()
	return sum
}

// SnapshotChecksum returns Snapshot and its Kept.Checksum, which is 0 for a copy.
func (g *Group) SnapshotChecksum() (Sum, uint64) {
	if s := g.snaps.newest(); s.Size > 0 {
		return s.Sum, s.kept.Checksum
	}
	return Sum{}, 0
}

// OpenSnapshot returns the Sum, with its digest, and the state of the newest snapshot. The state stays readable after
// a newer snapshot has replaced it. Errors: Unavailable (there is none, or it has just been replaced), Corrupt, ctx's.
func (g *Group) OpenSnapshot(ctx context.Context) (Sum, io.ReadCloser, error) {
	sum := g.Snapshot()
	id := snapshotID(&raft.SnapshotMeta{Index: sum.Index, Term: sum.Term})
	_, r, err := g.snaps.Open(id)
	if errors.Is(err, fault.NotFound) || err != nil && g.Snapshot().Index != sum.Index {
		err = fault.New(fault.Unavailable, g.op("read snapshot of"), "there is none")
	}
	if err != nil || sum.HasDigest() {
		return sum, r, err
	}
	if sum.Digest, err = g.snaps.computeDigest(ctx, sum); err != nil {
		_ = r.Close()
		return sum, nil, err
	}
	return sum, r, nil
}

// Confirm returns the Sum that a majority has for a snapshot, or nil if any snapshot is acceptable. others
// has an element for each replica that answered. members counts all replicas, including the caller and the leader.
// Errors: Unavailable.
func Confirm(index, term uint64, others []Sum, members int) (*Sum, error) {
	need := min(members/2, members-2) // the leader counts
	count := make(map[Sum]int)
	var found *Sum
	most := 0
	for _, s := range others {
		if s.Index != index || s.Term != term || !s.HasDigest() {
			continue
		}
		count[s]++
		if count[s] > most {
			found, most = &s, count[s]
		}
	}
	if most < need {
		return nil, fault.New(fault.Unavailable, "compare snapshot",
			"%d of %d other replicas have the same after entry %d, want %d", most, members-2, index, need)
	}
	return found, nil
}
