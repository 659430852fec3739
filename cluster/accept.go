package cluster

import (
	"context"

	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/wire"
)

// When most replicas of a swarm are lost, no majority can say what was acknowledged. The replicas that are
// left wait, and those that were set aside stay where they are, until the operator accepts one node's copy.

// Copy is what a node has left of a swarm.
type Copy struct {
	Swarm     ident.SwarmID
	Aside     bool   // it was set aside as damaged
	Entry     uint64 // the newest of its log; of a damaged one, what its mailboxes are at
	Mailboxes uint64 // as of its last flush, as are the envelopes: the log may have more
	Envelopes uint64
	Others    []ReplicaStatus // of the other replicas that answer
}

// AcceptCopy makes this node's copy of a swarm the swarm, if the swarm has no leader: the other replicas are
// filled from it, and what it does not have is lost. With dryRun it only says what the copy has.
//
// Errors: NotFound (no replica here), Denied (the swarm has a leader), Corrupt (nothing can be read of the
// copy), Unavailable.
func (n *Node) AcceptCopy(ctx context.Context, id ident.SwarmID, dryRun bool) (*Copy, error) {
	op := "accept copy of swarm " + id.String()
	if d, _ := n.view.Current(); d == nil || !n.view.IsReplica(id, n.id) {
		return nil, fault.New(fault.NotFound, op, "this node has no replica of it")
	}
	r := n.swarms.Replica(id)
	if r == nil {
		return nil, fault.New(fault.Unavailable, op, "its replica is not open")
	}
	if _, leader, known, _ := r.Role(); known {
		return nil, fault.New(fault.Denied, op, "node %s leads it: damaged replicas are rebuilt without a hand",
			leader.Short())
	}
	left, err := n.swarms.CopyOf(r)
	if err != nil {
		return nil, err
	}
	c := &Copy{Swarm: id, Aside: left.Aside, Entry: left.Entry, Mailboxes: left.Mailboxes,
		Envelopes: left.Envelopes}
	d, _ := n.view.Current()
	w, _ := d.Swarm(id)
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	for _, s := range groupStatus(id, w.Replicas, n.peers.Ask(ctx, w.Replicas, wire.Peer.BriefStatus)).Replicas {
		if s.Node != n.id {
			c.Others = append(c.Others, s)
		}
	}
	if !dryRun && !r.Accept() {
		return nil, fault.New(fault.Unavailable, op, "its replica is being closed, try again")
	}
	return c, nil
}
