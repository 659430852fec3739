package swarm

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// balanceEvery is the number of expireEvery ticks between two attempts to balance leaderships.
const balanceEvery = 12

// changeMembers takes one step towards the members in the directory. When they match it reports that to the
// directory, which starts the next step of the move. This replica must lead.
func (r *Replica) changeMembers(ctx context.Context) (more bool, err error) {
	d, signed := r.svc.view.Current()
	w, ok := d.Swarm(r.id)
	if !ok {
		return false, nil
	}
	have, _, err := r.group.Servers()
	if err != nil {
		return true, err
	}
	want, self := membersOf(d, r.id), r.svc.sup.ServerID(r.id)
	if slices.ContainsFunc(want,
		func(s consensus.ServerID) bool { return s.Node == self.Node && s != self }) {
		// Its copy was accepted: the directory still lists its old name, which must get no vote.
		return true, nil
	}
	// A learner on an abandoned node may never catch up, and would block its own replacement.
	want = slices.DeleteFunc(want, func(s consensus.ServerID) bool {
		return s.Node != w.Joining && !slices.Contains(have, consensus.Server{ID: s}) &&
			dirview.GivenUp(d, s.Node) &&
			!r.svc.peers.Reachable(ctx, s.Node)
	})
	more, err = r.svc.sup.Reconfigure(ctx, r.id, r.group, want, signed)
	if more || err != nil || w.Joining.IsZero() && w.Leaving.IsZero() {
		r.leavingSince = time.Time{}
		return more, err
	}
	if w.Joining.IsZero() && !r.mayDropLeaving(ctx, d, w) {
		return true, nil
	}
	_, err = r.svc.cfg.Directory.Submit(ctx,
		dirstate.Encode(dirstate.NewReport(r.svc.cfg.Identity, d.Cluster, w)))
	return true, err
}

// balanceLeadership transfers the swarm to the replica whose node leads the fewest swarms, if this node leads
// at least two more, and reports whether it did. A node transfers one swarm at a time.
func (r *Replica) balanceLeadership(ctx context.Context) bool {
	svc := r.svc
	if !svc.transferring.TryLock() {
		return false
	}
	defer svc.transferring.Unlock()
	d, _ := svc.view.Current()
	w, ok := d.Swarm(r.id)
	if !ok || !w.Joining.IsZero() || !w.Leaving.IsZero() {
		return false
	}
	limited, cancel := context.WithTimeout(ctx, supervisor.ChangeTimeout)
	defer cancel()
	fewest, successor := leads(svc.ownStatus())-1, ident.NodeID{}
	for id, a := range svc.peers.Ask(limited, w.Replicas, wire.Peer.BriefStatus) {
		if leads(a) < fewest && len(a.Problems) == 0 { // for example, a full or slow disk
			fewest, successor = leads(a), id
		}
	}
	if successor.IsZero() {
		return false
	}
	err := r.group.TransferLeadershipTo(limited, successor)
	svc.cfg.Logger.Info("transferring leadership to balance the load", "swarm", r.id,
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

// ownStatus returns the part of this node's status that concerns its swarms.
func (svc *Service) ownStatus() *wire.NodeStatus {
	s := new(wire.NodeStatus)
	svc.AddStatus(s)
	return s
}
