package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// Replicas apply the same entries and so have the same state, unless a disk, memory, a bug or a leader that
// lies has changed one of them. Snapshots show it (checkpoint.go), but there are few. So the leader puts a
// tally into the log every minute in which something was applied: an entry without commands, after which
// every replica adds up its state. Their owners compare the sums.

// checkVersion is the only byte of a tally, where other entries have their version.
const checkVersion = 2

// Hasher is an FSM that can add up its state: equal states have equal digests.
type Hasher interface {
	// Digest is called as ApplyBatch is. It should take milliseconds.
	Digest() ([32]byte, error)
}

func isConsistencyCheck(data []byte) bool { return len(data) == 1 && data[0] == checkVersion }

// CheckConsistency makes every replica add up its state, if the last time is long enough ago and something
// was applied since. This replica must lead.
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

// State returns what the state added up to after the newest tally that this replica has applied, with Size 0,
// and a channel that is closed at the next one. Zero: there was none since Open.
func (g *Group) State() (Sum, <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.sum, g.checked.Watch()
}

// hashState notes what the state adds up to after a tally. It runs on the state machine's goroutine.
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

// Diverged reports whether a replica's state differs from what most of a group have after the same entry.
// others has the sums of those that answered; members is how many replicas there are.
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
