package swarm

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// catchUp waits until the replica leads or has applied everything that its leader had when first asked. Until
// then the node is not ready, and the replica answers no reads.
func (r *Replica) catchUp(ctx context.Context) {
	var target uint64
	var by ident.NodeID // the leader that reported the target
	for ctx.Err() == nil {
		leadership, leader, known, changed := r.Role()
		if known && leadership == nil && leader != by {
			limited, cancel := context.WithTimeout(ctx, peers.Timeout)
			a := r.svc.peers.Ask(limited, []ident.NodeID{leader}, wire.Peer.BriefStatus)[leader]
			cancel()
			// A leader that does not serve yet may be replaying its own log.
			if g, ok := peers.GroupIn(a, r.id); ok && g.Leads {
				target, by = max(g.Applied, r.group.CommittedAtOpen()), leader
			}
		}
		if applied, _ := r.store.Applied(); leadership != nil || known && leader == by && applied >= target {
			r.caughtUp.Store(true)
			r.svc.cfg.Changed.Fire()
			return
		}
		retry.Wait(ctx, changed, retryPause)
	}
}

// watchLeader cancels withLeader and replaces it, each time that the replica has lost its leader for longer than a
// failover takes. It returns when ctx ends.
func (r *Replica) watchLeader(ctx context.Context) {
	var overdue <-chan time.Time
	for hadLeader := false; ; {
		_, _, known, changed := r.Role()
		if known {
			overdue = nil
		} else if hadLeader {
			overdue = time.After(leaderless)
		}
		hadLeader = known
		select {
		case <-changed:
		case <-overdue:
			r.mu.Lock()
			r.loseLeader()
			r.withLeader, r.loseLeader = context.WithCancel(context.Background())
			r.mu.Unlock()
		case <-ctx.Done():
			return
		}
	}
}

// afterLeaderLoss calls f the next time that watchLeader gives up on the leader, unless stop is called first.
func (r *Replica) afterLeaderLoss(f func()) (stop func() bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return context.AfterFunc(r.withLeader, f)
}

// setLeadership records whether this replica serves as leader, and wakes all waiters.
func (r *Replica) setLeadership(leadership chan struct{}) {
	defer r.svc.cfg.Changed.Fire()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leadership != nil && r.leadership != leadership {
		close(r.leadership)
	}
	r.leadership = leadership
	r.changed.Fire()
	leader, known := r.group.Leader()
	for w := range r.watches {
		if known && leader != w.leader {
			close(w.moved)
			delete(r.watches, w)
		}
	}
}

// Role returns the swarm's leader. If this replica leads, leadership is non-nil and is closed when that ends.
// changed is closed when the result may have changed.
func (r *Replica) Role() (leadership <-chan struct{}, leader ident.NodeID, known bool,
	changed <-chan struct{}) {
	r.mu.Lock()
	changed = r.changed.Watch()
	if r.leadership != nil {
		leadership = r.leadership
	}
	r.mu.Unlock()
	if leadership != nil {
		return leadership, r.svc.id, true, changed
	}
	leader, known = r.group.Leader()
	return nil, leader, known && leader != r.svc.id, changed
}

// whenMoved returns a channel that is closed when a node other than leader leads the swarm.
func (r *Replica) whenMoved(leader ident.NodeID) (moved <-chan struct{}, stop context.CancelFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := &leaderWatch{leader: leader, moved: make(chan struct{})}
	r.watches[w] = struct{}{}
	return w.moved, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.watches, w)
	}
}

// leaderWatch waits for a leader other than the one it knows.
type leaderWatch struct {
	leader ident.NodeID
	moved  chan struct{}
}

// StopServing stops serving as the leader until the replica notices that it still leads.
func (r *Replica) StopServing() { r.setLeadership(nil) }
