package swarm

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// When the operator removes lost nodes, a swarm may be left without a majority that could take them out of its Raft
// group. The signed directory shows that they will never vote again, so the best remaining copy restarts the swarm.

// survivalInterval is the delay between two comparisons of the remaining copies.
const survivalInterval = time.Second

// surviveRemovals accepts this replica's copy if removed nodes took the majority with them, and no other is better.
// It also does if the other replica of two has lost its log.
func (r *Replica) surviveRemovals(ctx context.Context) {
	for ctx.Err() == nil {
		viewed, changes := r.svc.view.Changes(), r.group.LeaderChanges()
		d, _ := r.svc.view.Current()
		w, listed := d.Swarm(r.id)
		_, led := r.group.Leader()
		if stranded := listed && r.isStranded(d); stranded || listed && !led && isPair(w) {
			if (stranded && r.hasBestCopy(w) || r.partnerYields(w)) && r.closeFor(supervisor.ErrBestCopy) {
				return
			}
			retry.Wait(ctx, viewed, survivalInterval)
			continue
		}
		select {
		case <-viewed:
		case <-changes:
		case <-ctx.Done():
		}
	}
}

// isPair reports whether a swarm has two replicas, and no other joins or leaves.
func isPair(w *directory.Swarm) bool { return len(w.Replicas) == 2 && len(w.Members()) == 2 }

// partnerYields reports whether the other replica of two has given up its log, and this one has all that was committed.
// Two voters commit nothing alone, so only a rollback of this node's disk can prevent that.
func (r *Replica) partnerYields(w *directory.Swarm) bool {
	if r.store.Healing() != "" { // a restart gives up the log, which may have the only copy of a record
		return false
	}
	servers, _, err := r.group.Servers()
	votes := err == nil && len(servers) == 2 && slices.Contains(servers, consensus.Server{ID: r.svc.sup.ServerID(r.id)})
	if _, rolledBack := r.group.MissingEntry(); rolledBack || !votes || !isPair(w) {
		return false
	}
	for _, g := range r.svc.peers.GroupStatuses(r.id, w.Replicas, r.svc.id, wire.Peer.BriefStatus) {
		if g.YieldsAt > 0 && g.YieldsAt <= r.group.LastPosition().Index {
			return true
		}
	}
	return false
}

// isStranded reports whether this replica has no leader and its group has lost its majority to removals.
func (r *Replica) isStranded(d *directory.Directory) bool {
	if _, led := r.group.Leader(); led {
		return false
	}
	servers, _, err := r.group.Servers()
	return err == nil && lostMajority(d, r.id, servers)
}

// lostMajority reports whether a swarm's servers include a voter on a removed node, and can never elect a leader.
func lostMajority(d *directory.Directory, id ident.SwarmID, servers []consensus.Server) bool {
	voters := slices.DeleteFunc(slices.Clone(servers), func(s consensus.Server) bool { return s.NonVoter })
	removed, replaced := 0, 0
	for _, s := range voters {
		switch e, listed := d.Node(s.ID.Node); {
		case !listed:
		case e.State == directory.Removed:
			removed++
		case e.ReplicaIncarnation(id) > s.ID.Incarnation:
			replaced++
		}
	}
	return removed > 0 && len(voters)-removed-replaced <= len(voters)/2
}

// hasBestCopy reports whether all other members of the swarm answer, know no leader, and have worse logs. A replica
// that only lags, and so has outdated members, fails this test.
func (r *Replica) hasBestCopy(w *directory.Swarm) bool {
	self := r.svc.id
	logs := map[ident.NodeID]consensus.Position{self: r.group.LastPosition()}
	for id, g := range r.svc.peers.GroupStatuses(r.id, w.Members(), self, wire.Peer.BriefStatus) {
		if !g.Leader.IsZero() {
			return false
		}
		if g.Last > 0 && g.LastTerm == 0 && !g.Stopped {
			return false // it cannot read its log while it closes, which it does if it has the best copy
		}
		logs[id] = consensus.Position{Term: g.LastTerm, Index: g.Last}
	}
	return w.HasMember(self) && len(logs) == len(w.Members()) && BestLog(logs) == self
}

// BestLog returns the node whose log is the most up to date, or the zero ID if there are no logs. As in an election,
// the last term counts before the length: a deposed leader may have a long tail that was never committed. The lowest ID
// breaks ties.
func BestLog(logs map[ident.NodeID]consensus.Position) (best ident.NodeID) {
	var end consensus.Position
	for id, p := range logs {
		if best.IsZero() || end.Before(p) || end == p && bytes.Compare(id[:], best[:]) < 0 {
			best, end = id, p
		}
	}
	return best
}
