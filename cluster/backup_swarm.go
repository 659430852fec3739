package cluster

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// handoverPatience is how long a backup waits for an incomplete leader to hand over to an intact replica.
const handoverPatience = 15 * time.Second

// swarmCopy is the state of one swarm, open for a backup.
type swarmCopy struct {
	sum     wire.SnapshotStatus
	state   io.Reader
	release func()
	behind  bool // it may lack acknowledged writes

	// Set by swarmCopies.put.
	holding statemachine.Holding
	before  *directory.Directory // current after the backup began, and before the copy was opened
}

// askReplicas returns the status of a swarm, and that of each replica that answers.
func (n *Node) askReplicas(ctx context.Context, w *directory.Swarm) (SwarmStatus, map[ident.NodeID]wire.GroupStatus) {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	answers := n.peers.Ask(ctx, w.Members(), wire.Peer.BriefStatus)
	answers[n.id] = n.briefStatus()
	replicas := make(map[ident.NodeID]wire.GroupStatus)
	for node, a := range answers {
		if g, ok := peers.GroupIn(a, w.ID); ok {
			replicas[node] = g
		}
	}
	return groupStatus(w.ID, w.Members(), answers), replicas
}

// openSwarm chooses the replica from which a swarm is backed up, and opens its state.
func (n *Node) openSwarm(ctx context.Context, p Permit, w *directory.Swarm) (*swarmCopy, error) {
	status, replicas := n.askReplicas(ctx, w)
	working, anyFull := 0, false
	for _, node := range w.Replicas {
		g := replicas[node]
		anyFull = anyFull || g.Full
		if g.Last > 0 && !g.Full {
			working++
		}
	}
	leader := status.Leader
	if working <= len(w.Replicas)/2 && (leader.IsZero() || anyFull) {
		return n.openBestCopy(ctx, p, w, status, replicas)
	}
	if local := n.swarms.Replica(w.ID); local != nil && local.Raft().IsLeader() {
		leader = n.id
	}
	switch {
	case leader.IsZero():
		return nil, fault.New(fault.Unavailable, "", "it has no leader")
	case replicas[leader].Incomplete:
		return n.openBesideLeader(ctx, p, w, leader, replicas[leader].Committed)
	case leader == n.id:
		return n.openAt(ctx, p, n.id, w.ID, false)
	}
	return n.openSnapshot(ctx, p, w, leader, replicas[n.id])
}

// openSnapshot has another node, which leads the swarm, take a snapshot. It opens this node's copy of that if it is intact,
// and otherwise the leader's once another replica has the same.
func (n *Node) openSnapshot(ctx context.Context, p Permit, w *directory.Swarm, leader ident.NodeID,
	own wire.GroupStatus) (*swarmCopy, error) {
	began := time.Now()
	remote, err := n.openAt(ctx, p, leader, w.ID, false)
	if err != nil {
		return nil, err
	}
	local := n.swarms.Replica(w.ID)
	// The other replicas may be a few times as slow as the leader.
	patience := backupPatience + 3*time.Since(began)
	for taken := time.Now(); time.Since(taken) < patience && ctx.Err() == nil; retry.Wait(ctx, nil, backupPoll) {
		intact := local != nil && own.Intact() && local.Store().Healing() == ""
		if intact && local.Raft().Snapshot().Index >= remote.sum.Index {
			if sum, r, err := local.OpenSnapshot(ctx); err == nil {
				remote.release()
				return &swarmCopy{sum: wire.SnapshotStatus(sum), state: r, release: func() { _ = r.Close() }}, nil
			}
		}
		// On a slow line, this node's log may be hours behind.
		expectOwn := intact && local.CaughtUp() && !own.Full && time.Since(taken) < patience/3
		if !expectOwn && n.confirmed(w, leader, remote.sum) {
			return remote, nil
		}
	}
	if ctx.Err() == nil && n.onlyIntact(ctx, w, leader) {
		return remote, nil
	}
	remote.release()
	return nil, fault.New(fault.Unavailable, "", "no other replica confirms the snapshot of node %s", leader.Short())
}

// confirmed reports whether a replica other than the leader has the snapshot sum, or there is only one replica.
func (n *Node) confirmed(w *directory.Swarm, leader ident.NodeID, sum wire.SnapshotStatus) bool {
	for _, g := range n.sup.AskForDigests(w.ID, w.Replicas, leader, sum.Index) {
		if g.Snapshot != nil && *g.Snapshot == sum {
			return true
		}
	}
	return len(w.Replicas) == 1
}

// onlyIntact reports whether other replicas answer, and all say that they lack records. They can then confirm no snapshot
// until they are repaired, which is when a backup matters most.
func (n *Node) onlyIntact(ctx context.Context, w *directory.Swarm, leader ident.NodeID) bool {
	_, replicas := n.askReplicas(ctx, w)
	delete(replicas, leader)
	intact := func(node ident.NodeID) bool { return replicas[node].Intact() }
	repairs := func(node ident.NodeID) bool { return replicas[node].Incomplete }
	return slices.ContainsFunc(w.Replicas, repairs) && !slices.ContainsFunc(w.Replicas, intact)
}

// openBesideLeader opens a swarm whose leader is incomplete, and could not read a snapshot before its repair ends. Unless it
// hands over, the result is the copy of an intact replica that has applied the entry committed. Only the leader vouches for
// that number, so next comes the intact replica that has applied the most, and the leader's own copy is the last choice.
func (n *Node) openBesideLeader(ctx context.Context, p Permit, w *directory.Swarm, leader ident.NodeID,
	committed uint64) (*swarmCopy, error) {
	var replicas map[ident.NodeID]wire.GroupStatus
	for began := time.Now(); time.Since(began) < handoverPatience; {
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return nil, err
		}
		_, replicas = n.askReplicas(ctx, w)
		if g := replicas[leader]; !g.Leads || !g.Incomplete {
			return nil, fault.New(fault.Unavailable, "", "its leader is changing")
		}
	}
	best := leader
	for _, node := range slices.Concat([]ident.NodeID{n.id}, w.Replicas) {
		switch g := replicas[node]; {
		case !g.Intact():
		case g.Applied >= committed:
			return n.openAt(ctx, p, node, w.ID, true)
		case best == leader || g.Applied > replicas[best].Applied:
			best = node
		}
	}
	return n.openBehind(ctx, p, best, w.ID)
}

// openBestCopy opens a replica of a swarm that cannot take a snapshot. This node's own has all acknowledged writes if it is
// complete and could win an election. Nothing confirms any other.
func (n *Node) openBestCopy(ctx context.Context, p Permit, w *directory.Swarm, status SwarmStatus,
	replicas map[ident.NodeID]wire.GroupStatus) (*swarmCopy, error) {
	if err := n.askLastTerms(ctx, &status); err != nil {
		return nil, err
	}
	own, votes := status.replica(n.id).end(), 0
	for _, node := range w.Replicas {
		if r := status.replica(node); r.Last > 0 && !own.Before(r.end()) {
			votes++
		}
	}
	// Of two replicas, each has acknowledged every write.
	pair := len(w.Members()) == 2 && len(w.Replicas) == 2 && votes == 1 && !n.sup.IsDegraded(w.ID) &&
		!slices.ContainsFunc(status.Replicas, func(r ReplicaStatus) bool { return r.Last == 0 || r.Applied > own.Index })
	if (votes > len(w.Replicas)/2 || pair) && !replicas[n.id].Incomplete {
		return n.openAt(ctx, p, n.id, w.ID, true)
	}
	best := status.bestCopy()
	if best.Last == 0 {
		return nil, fault.New(fault.Unavailable, "", "no node that answers has a copy of it")
	}
	for _, r := range status.Replicas {
		if replicas[best.Node].Incomplete && replicas[r.Node].Intact() && r.end() == best.end() {
			best = r
		}
	}
	return n.openBehind(ctx, p, best.Node, w.ID)
}

// openBehind opens the copy of a replica that may lack acknowledged writes.
func (n *Node) openBehind(ctx context.Context, p Permit, node ident.NodeID, id ident.SwarmID) (*swarmCopy, error) {
	c, err := n.openAt(ctx, p, node, id, true)
	if err != nil {
		return nil, err
	}
	c.behind = true
	return c, nil
}

// openAt calls openState on any node.
func (n *Node) openAt(ctx context.Context, p Permit, node ident.NodeID, id ident.SwarmID, ownCopy bool) (*swarmCopy, error) {
	if node == n.id {
		sum, state, err := n.openState(ctx, n.id, id, p, ownCopy)
		if err != nil {
			return nil, err
		}
		// The replica may have found damage since it was chosen, and a copy leaves out the records that no peer supplies.
		own, _ := peers.GroupIn(n.briefStatus(), id)
		return &swarmCopy{sum: sum, state: state, release: func() { _ = state.Close() }, behind: own.Incomplete}, nil
	}
	peer, err := n.peers.BulkPeer(node) // so that the stream delays no other call
	if err != nil {
		return nil, err
	}
	stream, end := context.WithCancel(ctx)
	sum, state, err := peer.Backup(stream, id, p, ownCopy)
	if err != nil {
		end()
		return nil, err
	}
	return &swarmCopy{sum: sum, state: state, release: end}, nil
}

// openState takes and opens a snapshot of a swarm that this node leads. With ownCopy, or if the swarm has no leader, it
// opens this node's copy.
func (n *Node) openState(ctx context.Context, from ident.NodeID, id ident.SwarmID,
	p Permit, ownCopy bool) (wire.SnapshotStatus, io.ReadCloser, error) {
	err := n.checkPermit(from, p)
	r := n.swarms.Replica(id)
	if err == nil && r == nil {
		err = fault.New(fault.Unavailable, "take snapshot", "this node has no replica")
	}
	if err != nil {
		return wire.SnapshotStatus{}, nil, err
	}
	if _, led := r.Raft().Leader(); !led || ownCopy {
		sum, state, err := r.OpenCopy(ctx)
		return wire.SnapshotStatus(sum), state, err
	}
	if err := r.Raft().Barrier(ctx); err != nil {
		return wire.SnapshotStatus{}, nil, err
	}
	acknowledged, _ := r.Store().Applied()
	if err := r.Raft().TakeSnapshot(ctx); err != nil {
		if from == n.id && ctx.Err() == nil { // its outline may not fit on the disk
			return n.openState(ctx, from, id, p, true)
		}
		return wire.SnapshotStatus{}, nil, fault.Wrap(fault.Unavailable, "take snapshot", err)
	}
	if r.Raft().Snapshot().Index < acknowledged {
		return wire.SnapshotStatus{}, nil, fault.New(fault.Unavailable, "take snapshot",
			"it is not written yet")
	}
	sum, state, err := r.OpenSnapshot(ctx)
	return wire.SnapshotStatus(sum), state, err
}
