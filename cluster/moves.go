package cluster

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/wire"
)

// balanceEvery is how many looks at what is due (expireEvery) lie between two looks at who leads how much.
const balanceEvery = 12

// changeMembers brings the group of this replica, which leads, one step nearer to what the directory wants,
// and tells the directory when it is there: then comes the next step of the move.
func (r *replica) changeMembers(ctx context.Context) (more bool, err error) {
	d, _ := r.n.view.Current()
	w, ok := d.Swarm(r.id)
	if !ok {
		return false, nil
	}
	have, _, err := r.group.Servers()
	if err != nil {
		return true, err
	}
	want, self := r.n.membersOf(r.id), r.n.sup.ServerID(r.id)
	if slices.ContainsFunc(want, func(s consensus.ServerID) bool { return s.Node == self.Node && s != self }) {
		return true, nil // its copy was accepted: the directory still lists its old name, which must get no vote
	}
	// A replica that is given up and has no vote may never catch up, and would hold up its own replacement.
	want = slices.DeleteFunc(want, func(s consensus.ServerID) bool {
		return s.Node != w.Joining && !slices.Contains(have, consensus.Server{ID: s}) && dirview.GivenUp(d, s.Node) &&
			!r.n.peers.Reachable(ctx, s.Node)
	})
	more, err = r.n.sup.Reconfigure(ctx, r.id, r.group, want)
	if more || err != nil || w.Joining.IsZero() && w.Leaving.IsZero() {
		return more, err
	}
	_, err = r.n.submit(ctx, dirstate.Encode(dirstate.NewReport(r.n.cfg.Identity, d.Cluster, w)))
	return true, err
}

// dropReplicas closes the replicas that the directory no longer gives this node, and deletes what they had,
// also what was left by an earlier run. By then their groups have gone on without them, and the directory has
// given their successors another name. kept holds what ends the keeping of each replica.
func (n *Node) dropReplicas(d *directory.Directory, cancels map[ident.SwarmID]func()) error {
	e, listed := d.Node(n.id)
	if !listed {
		return nil
	}
	for i := range d.Swarms {
		w := &d.Swarms[i]
		k, _ := n.sup.Meta().Get(w.ID)
		times := k.Times
		if e.Incarnation == n.cfg.Incarnation {
			times = max(times, uint16(e.ReplicaIncarnation(w.ID)))
		}
		_, err := os.Stat(n.sup.ReplicaDir(w.ID))
		if times == k.Times && (err != nil || slices.Contains(w.Members(), n.id)) {
			continue
		}
		if err := n.dropReplica(w.ID, times, cancels); err != nil {
			return err
		}
	}
	for id := ident.SwarmID(1); id <= d.Newest(); id++ { // those that were merged into others
		if _, ok := d.Swarm(id); ok {
			continue
		}
		if _, err := os.Stat(n.sup.ReplicaDir(id)); err != nil {
			continue
		}
		k, _ := n.sup.Meta().Get(id)
		if err := n.dropReplica(id, k.Times, cancels); err != nil {
			return err
		}
	}
	return nil
}

// dropReplica closes a replica and deletes what it had. times says what its successor is called.
func (n *Node) dropReplica(id ident.SwarmID, times uint16, cancels map[ident.SwarmID]func()) error {
	if end := cancels[id]; end != nil {
		end()
		delete(cancels, id)
	}
	if r := n.replica(id); r != nil {
		r.Crash()
	}
	return n.sup.Drop(id, times)
}

// blockedMoves says which replicas have to leave their node and cannot, because no other can take them.
func blockedMoves(d *directory.Directory) (out []Problem) {
	replicas := make(map[ident.NodeID]int)
	for _, m := range dirstate.Waiting(d) {
		replicas[m.From]++
	}
	for i := range d.Nodes {
		e := &d.Nodes[i]
		if n := replicas[e.ID]; n > 0 {
			why := "is drained"
			if e.State == directory.Dead {
				why = "is dead"
			}
			what := fmt.Sprintf("node %s %s, and no other node can take its %d replicas: add one", e.ID.Short(), why, n)
			out = append(out, Problem{What: what, Try: "swarmd join-token create"})
		}
	}
	return out
}

// repairOf says what becomes of the replicas of a node that does not answer.
func (n *Node) repairOf(e *directory.Node) string {
	if e.State == directory.Dead {
		return ": it is dead, its replicas move to others"
	}
	if away, ok := n.detector.downFor(e.ID); ok && e.State == directory.Alive {
		return fmt.Sprintf(" for %s; after %s its replicas move to others", away.Round(time.Second), deadAfter)
	}
	return ""
}

// YieldIfClockWrong gives the lead of the swarm to the replica whose node leads the fewest swarms, if this node leads
// at least two more, and reports whether it did. One swarm of a node goes at a time.
func (r *replica) balanceLeadership(ctx context.Context) bool {
	n := r.n
	if !n.transferring.TryLock() {
		return false
	}
	defer n.transferring.Unlock()
	d, _ := n.view.Current()
	w, ok := d.Swarm(r.id)
	if !ok || !w.Joining.IsZero() || !w.Leaving.IsZero() {
		return false
	}
	limited, cancel := context.WithTimeout(ctx, supervisor.ChangeTimeout)
	defer cancel()
	fewest, successor := leads(n.briefStatus())-1, ident.NodeID{}
	for id, a := range n.peers.Ask(limited, w.Replicas, wire.Peer.BriefStatus) {
		if leads(a) < fewest && len(a.Problems) == 0 { // a full or slow disk, for one
			fewest, successor = leads(a), id
		}
	}
	if successor.IsZero() {
		return false
	}
	err := r.group.TransferLeadershipTo(limited, successor)
	n.cfg.Logger.Info("leads more swarms than others, hands one over", "swarm", r.id,
		"to", successor.Short(), "err", err)
	return err == nil
}

// leads counts the swarms that a node leads.
func leads(s *wire.NodeStatus) (count int) {
	for _, g := range s.Groups {
		if g.Leads && g.Group != ident.DirectoryGroup {
			count++
		}
	}
	return count
}
