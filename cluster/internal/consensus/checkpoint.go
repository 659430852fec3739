package consensus

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
)

// A snapshot replaces all that a replica knows, so one replica's word is not enough for it. All replicas
// take theirs after the same entries, the checkpoints. Equal states are equal bytes: whoever is sent a
// snapshot asks the others for the digest of theirs, and installs what a majority has.
//
// A checkpoint is an entry with the list of members. There are few of them, and the leader can put the list
// into the log again as it is. Replicas of earlier versions, which know nothing of all this, append it.
//
// Raft takes a snapshot of the newest state at some moment. So the state is captured when the checkpoint is
// applied, Raft is asked at once, gets what was captured, and the file says which entry it ends with.

// isCheckpoint reports whether every replica takes a snapshot after an entry. The first one founds the group:
// there is no state yet.
func isCheckpoint(l *raft.Log) bool { return l.Type == raft.LogConfiguration && l.Index > 1 }

// renewAfter is the least time between two snapshots that are taken because others had none to compare.
const renewAfter = time.Minute

// Sum is what replicas compare of a snapshot.
type Sum struct {
	Index, Term uint64   // the last entry in it
	Size        uint64   // bytes that travel
	Digest      [32]byte // their SHA-256
}

// unconfirmed is what a replica answers that cannot compare a snapshot. The leader looks for the text.
const unconfirmed = "the snapshot is not confirmed by other replicas"

// TakeSnapshot makes every replica take a snapshot and shorten its log, and returns when this one, which must
// lead, has.
func (g *Group) TakeSnapshot(ctx context.Context) error {
	f := g.raft.AddVoter(g.id(), raft.ServerAddress(g.id()), 0, timeoutOf(ctx)) // which it is already
	if err := g.await(ctx, "snapshot", f); err != nil {
		return err
	}
	taken, ok := f.(raft.ApplyFuture).Response().(chan error) // Raft hands on what the adapter returned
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

// capture holds the state as of a checkpoint until Raft fetches it. It runs on the state machine's goroutine,
// and returns a channel that gets the outcome.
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

// release drops what Raft has not fetched.
func (a *adapter) release() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.releaseLocked()
}

// drop releases what is held because the state machine waits for it.
func (a *adapter) drop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.late = a.releaseLocked()
}

func (a *adapter) releaseLocked() bool {
	s := a.held
	if a.held = nil; s != nil {
		s.Release()
	}
	return s != nil
}

// captured has Raft write down what the adapter holds.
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

// confirm asks whether a snapshot that the leader offers is what others have.
func (g *Group) confirm(c *raft.InstallSnapshotRequest) error {
	if g.cfg.Validator == nil {
		return nil
	}
	if own := g.snaps.newest(); own.Index == c.LastLogIndex && own.Term == c.LastLogTerm {
		g.snaps.expect(&own) // the answer to an earlier call was lost, or somebody copied it by hand
		return nil
	}
	want, err := g.cfg.Validator.Snapshot(nodeOf(raft.ServerID(c.ID)), c.LastLogIndex, c.LastLogTerm)
	if err == nil && want != nil && want.Size != uint64(c.Size) {
		err = fault.New(fault.Unavailable, "", "has %d bytes, want %d", c.Size, want.Size)
	}
	if err == nil {
		g.snaps.expect(want)
		return nil
	}
	err = fault.New(fault.Unavailable, g.op("install snapshot in"), "%s: %v", unconfirmed, err)
	g.cfg.Logger.Warn("replica cannot catch up", "leader", nodeOf(raft.ServerID(c.ID)), "err", err)
	return err
}

// snapshotFailure is why a follower did not take the snapshot that it needs.
type snapshotFailure struct {
	term uint64 // in which this replica led
	err  error
}

// sentSnapshot notes whether a follower took a snapshot, and takes another if the others had none to compare
// with the last.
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

// snapshotFailuresLocked says which members of the group, which this replica leads, do not take a snapshot.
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

// lostSnapshot takes note of a snapshot that was damaged and set aside.
func (g *Group) lostSnapshot(err error) {
	g.cfg.Logger.Warn("damaged snapshot is set aside, the leader will take another", "err", err)
	g.missing.Store(true)
	g.spawn(func() {
		select {
		case <-g.opened:
			g.replaceSnapshot()
		case <-g.ctx.Done():
		}
	})
}

// replaceSnapshot takes a snapshot in place of one that was damaged, if this replica leads: a follower may
// wait for it.
func (g *Group) replaceSnapshot() {
	if g.missing.Load() && g.IsLeader() && g.missing.CompareAndSwap(true, false) {
		g.spawn(g.snapshot)
	}
}

// Snapshot returns what the newest snapshot adds up to; zero: there is none, or it is not read yet.
func (g *Group) Snapshot() Sum { return g.snaps.newest() }

// Confirm looks for a snapshot in what other replicas have. others has one for each that answered, nil for
// one of an earlier version, which has nothing to compare and counts as if it had the same: otherwise a
// replica could stay behind for as long as an upgrade takes. members is how many replicas there are, the one
// that asks and the leader included. Nil: any snapshot will do. Errors: Unavailable.
func Confirm(index, term uint64, others []*Sum, members int) (*Sum, error) {
	need := min(members/2, members-2) // the leader counts
	count := make(map[Sum]int)
	var found *Sum
	most := 0
	for _, s := range others {
		switch {
		case s == nil:
			need--
		case s.Index == index && s.Term == term:
			if count[*s]++; count[*s] > most {
				found, most = s, count[*s]
			}
		}
	}
	if most < need {
		return nil, fault.New(fault.Unavailable, "compare snapshot",
			"%d of %d other replicas have the same after entry %d, want %d", most, members-2, index, need)
	}
	return found, nil
}
