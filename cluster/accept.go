package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/safefile"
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
	r := n.replica(id)
	if r == nil {
		return nil, fault.New(fault.Unavailable, op, "its replica is not open")
	}
	if _, leader, known, _ := r.role(); known {
		return nil, fault.New(fault.Denied, op, "node %s leads it: damaged replicas are rebuilt without a hand",
			leader.Short())
	}
	c, err := n.copyOf(r)
	if err != nil {
		return nil, err
	}
	d, _ := n.view.Current()
	w, _ := d.Swarm(id)
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	for _, s := range groupStatus(id, w.Replicas, n.peers.Ask(ctx, w.Replicas, wire.Peer.BriefStatus)).Replicas {
		if s.Node != n.id {
			c.Others = append(c.Others, s)
		}
	}
	if !dryRun {
		select {
		case r.damage <- supervisor.ErrAccepted:
		default:
			return nil, fault.New(fault.Unavailable, op, "its replica is being closed, try again")
		}
	}
	return c, nil
}

// copyOf looks at what this node has of a swarm: in its replica, or if that is being rebuilt in what was set
// aside.
func (n *Node) copyOf(r *replica) (*Copy, error) {
	store, c := r.store, &Copy{Swarm: r.id, Entry: r.group.Stats().LastIndex}
	if k, _ := n.sup.Meta().Get(r.id); k.Rebuilding() {
		aside := n.sup.LastDamagedCopy(r.id)
		if aside == "" {
			return nil, fault.New(fault.Corrupt, "accept copy of swarm "+r.id.String(), "this node has nothing of it")
		}
		var err error
		c.Aside = true
		if store, err = mailstore.Open(filepath.Join(aside, "mail"), mailstore.Options{}); err != nil {
			if errors.Is(err, fault.Corrupt) {
				return c, nil // its snapshots and its log may do
			}
			return nil, err
		}
		defer store.Close()
		c.Entry, _ = store.Applied()
	}
	st, err := store.Stats()
	c.Mailboxes, c.Envelopes = st.Mailboxes, st.Envelopes
	return c, err
}

// forceNewSwarm founds a swarm anew from this node's copy, whose replica is closed. The replica that is opened next
// is its only member, and takes in the others.
func (n *Node) forceNewSwarm(id ident.SwarmID) error {
	op := "accept copy of swarm " + id.String()
	dir := n.sup.ReplicaDir(id)
	k, _ := n.sup.Meta().Get(id)
	if aside := n.sup.LastDamagedCopy(id); k.Rebuilding() && aside != "" {
		if err := os.RemoveAll(dir); err != nil {
			return fault.Wrap(fault.Internal, op, err)
		}
		if err := safefile.Rename(aside, dir); err != nil {
			return fault.Wrap(fault.Internal, op, err)
		}
	}
	if err := n.sup.Meta().Put(supervisor.Record{Group: id, Times: k.Times + 1, Voter: true}); err != nil {
		return err
	}
	store, err := n.openStore(id, mailstore.Options{})
	if err != nil {
		return err
	}
	err = consensus.ForceNewGroup(consensus.Config{Group: id, Self: n.sup.ServerID(id), Dir: n.sup.RaftDir(id),
		FSM: newSwarmFSM(store, n.now), Mux: n.mux, WALSegmentBytes: n.cfg.WALSegmentBytes, Logger: n.cfg.Logger})
	if err := errors.Join(err, store.Close()); err != nil {
		return err
	}
	n.cfg.Logger.Warn("the operator accepted this node's copy of a swarm", "swarm", id)
	n.registration.refresh()
	return n.sup.RecordWrite(id)
}
