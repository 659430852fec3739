package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// Replicas that apply the same entries have the same state, unless a disk, memory, a bug or a faulty leader
// has changed one. Snapshots would reveal that (checkpoint.go), but they are rare. So in every minute with
// activity the leader appends a consistency check: an entry without commands, at which every replica hashes
// its state. The replicas' owners compare the digests.

// checkVersion is the only byte of a consistency check. Other entries have their version there.
const checkVersion = 2

// Hasher is an FSM that can hash its state. Equal states have equal digests.
type Hasher interface {
	// Digest is called on the same goroutine as ApplyBatch. It should take milliseconds.
	Digest() ([32]byte, error)
}

func isConsistencyCheck(data []byte) bool { return len(data) == 1 && data[0] == checkVersion }

// CheckConsistency makes every replica hash its state, if a check is due and something was applied since the
// last. This replica must lead.
func (g *Group) CheckConsistency(ctx context.Context) error {
	if _, ok := g.cfg.FSM.(Hasher); !ok {
		return nil
	}
	applied, _ := g.cfg.FSM.Applied()
	g.mu.Lock()
	due := time.Since(g.lastCheck) >= g.cfg.CheckInterval && applied > g.sum.Index
	if due {
		g.lastCheck = time.Now()
	}
	g.mu.Unlock()
	if !due {
		return nil
	}
	return g.await(ctx, "add up", g.raft.Apply([]byte{checkVersion}, timeoutOf(ctx)))
}

// State returns the digest at the last applied consistency check, and a channel that is closed at the next.
// The Sum has Size 0, and is zero if there was no check since Open.
func (g *Group) State() (Sum, <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.sum, g.checked.Watch()
}

// hashState records the digest at a consistency check. It runs on the state machine's goroutine.
func (g *Group) hashState(l *raft.Log) {
	fsm, ok := g.cfg.FSM.(Hasher)
	if !ok {
		return
	}
	digest, err := fsm.Digest()
	if err != nil {
		g.cfg.Logger.Warn("cannot compute the state digest", "err", err)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sum = Sum{Index: l.Index, Term: l.Term, Digest: digest}
	g.checked.Fire()
}

// Diverged reports whether a replica's state differs from that of a majority at the same entry. others has
// the Sums of the replicas that answered, and members counts all replicas.
func Diverged(own Sum, others []Sum, members int) bool {
	count := make(map[Sum]int)
	for _, s := range others {
		if s.Index == own.Index && s != own {
			if count[s]++; count[s] > members/2 {
				return true
			}
		}
	}
	return false
}
