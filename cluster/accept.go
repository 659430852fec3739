package cluster

import (
	"context"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// When most replicas of a swarm are lost, no majority knows which writes were acknowledged. The swarm then
// waits until the operator accepts one node's copy.

// Copy describes the data that a node still has of a swarm.
type Copy struct {
	Swarm     ident.SwarmID
	Aside     bool   // the copy was set aside as damaged
	Entry     uint64 // the last index in its log; for a damaged copy, the applied index
	Term      uint64 // of that entry; a copy with a higher term is better than a longer one
	Mailboxes uint64 // as of the last flush, like Envelopes; the log may hold more
	Envelopes uint64
	Others    []ReplicaStatus // the end of the log of each other replica that answers
	Damage    string          // the known damage; empty if there is none
}

// AcceptCopy restarts a swarm that has no leader from this node's copy. The other replicas are rebuilt from
// it, so anything that it lacks is lost. With dryRun it only describes the copy.
//
// Errors: NotFound (no replica here), Denied (the swarm has a leader, or a better copy than this stopped one), Corrupt (the copy is unreadable),
// Unavailable.
func (n *Node) AcceptCopy(ctx context.Context, id ident.SwarmID, dryRun bool) (*Copy, error) {
	op := "accept copy of swarm " + id.String()
	if d, _ := n.view.Current(); d == nil || !n.view.IsReplica(id, n.id) {
		return nil, fault.New(fault.NotFound, op, "this node has no replica of it")
	}
	d, _ := n.view.Current()
	w, _ := d.Swarm(id)
	asking, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	others := groupStatus(id, w.Replicas, n.peers.Ask(asking, w.Replicas, wire.Peer.BriefStatus))
	r, leader, led := n.swarms.Replica(id), others.Leader, !others.Leader.IsZero()
	if r != nil {
		_, leader, led, _ = r.Role()
	}
	if led {
		return nil, fault.New(fault.Denied, op, "node %s leads it, so damaged replicas are rebuilt automatically",
			leader.Short())
	}
	left, err := n.swarms.CopyOf(id)
	if err != nil {
		return nil, err
	}
	c := &Copy{Swarm: id, Aside: left.Aside, Damage: left.Damage, Entry: left.Entry, Term: left.Term,
		Mailboxes: left.Mailboxes, Envelopes: left.Envelopes}
	// A log whose term is unknown would count as the worst.
	if err := n.askLastTerms(ctx, &others); err != nil && !dryRun {
		return nil, err
	}
	for _, s := range others.Replicas {
		if s.Node != n.id {
			c.Others = append(c.Others, s)
		}
	}
	switch best := others.bestCopy(); {
	case dryRun:
	case r == nil && best.Last > 0 && !best.end().Before(consensus.Position{Term: c.Term, Index: c.Entry}):
		err = fault.New(fault.Denied, op, "it is damaged, and node %s has all its entries: accept the copy there",
			best.Node.Short())
	case r == nil:
		err = n.sup.AcceptStopped(ctx, id)
	case !r.Accept():
		err = fault.New(fault.Unavailable, op, "its replica is being closed, try again")
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}
