package supervisor

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
	"github.com/starling-swarm/starling/internal/unixms"
)

// CheckMembers rejects a change of members that takes the vote from a listed server. unknown reports that the
// change adds a server that is not listed under this or an earlier incarnation: the entry may be old, or this
// replica's directory may be. Errors: Denied.
func CheckMembers(listed []consensus.ServerID, had, want []consensus.Server) (unknown bool, err error) {
	for _, s := range want {
		i := slices.IndexFunc(listed, func(l consensus.ServerID) bool { return l.Node == s.ID.Node })
		unknown = unknown || (i < 0 || s.ID.Incarnation > listed[i].Incarnation) && !slices.Contains(had, s)
	}
	for _, s := range had {
		if !s.NonVoter && slices.Contains(listed, s.ID) && !slices.Contains(want, s) {
			return false, fault.New(fault.Denied, "check members",
				"replica %s would lose its vote, but the directory lists it", s.ID)
		}
	}
	return unknown, nil
}

// AcceptedElsewhere requires that enough followers to form a majority with the leader have accepted an entry
// that this replica cannot validate itself. The entry need not be committed, because that may take this
// replica. If they have compacted it, their position counts. Errors: Unavailable.
func (sv *Supervisor) AcceptedElsewhere(id ident.SwarmID, replicas []ident.NodeID, o consensus.Offer) error {
	holding, past := sv.countAccepting(id, replicas, o)
	if have, need := holding+past, len(replicas)/2; have < need {
		return fault.New(fault.Unavailable, "ask other replicas",
			"%d have entry %d, which this replica cannot validate, want %d", have, o.Index, need)
	}
	return nil
}

// HeldByMajority reports whether the leader and enough followers to form a majority have exactly the offered
// entry. No leader can then be elected without it, so a replica must accept it even if its own directory
// contradicts it: the others validated it against another version.
func (sv *Supervisor) HeldByMajority(id ident.SwarmID, replicas []ident.NodeID, o consensus.Offer) bool {
	holding, _ := sv.countAccepting(id, replicas, o)
	return holding >= max(1, len(replicas)/2)
}

// countAccepting counts the other followers whose log holds the offered entry, and those that have committed
// its index but cannot compare it.
func (sv *Supervisor) countAccepting(id ident.SwarmID, replicas []ident.NodeID,
	o consensus.Offer) (holding, past int) {
	for _, g := range sv.cfg.Peers.GroupStatuses(id, replicas, o.Leader,
		func(p wire.Peer, ctx context.Context) (*wire.NodeStatus, error) {
			return p.StatusOfEntry(ctx, id, o.Index)
		}) {
		switch {
		case g.Entry != nil && o.Digest != nil:
			if *g.Entry == o.Digest() {
				holding++
			}
		case g.Committed >= o.Index:
			past++
		}
	}
	return holding, past
}

// ValidateTime calls check, which rejects a command for its timestamp, with the current time. Before a
// rejection counts, it compares clocks again, since any of them may just have been set. It also accepts an
// entry that other replicas have accepted, which was made while clocks were wrong. It returns Unavailable
// while this node cannot tell whether its own clock is right.
func (sv *Supervisor) ValidateTime(id ident.SwarmID, replicas []ident.NodeID, o consensus.Offer,
	check func(now unixms.Time) error) (excused bool, err error) {
	if check(unixms.Of(sv.cfg.Clock.Now())) == nil {
		return false, nil
	}
	sv.cfg.Clock.Recompare(context.Background(), 0)
	for _, now := range sv.cfg.Clock.Times() {
		if err = check(now); err == nil {
			return false, nil
		}
	}
	if sv.AcceptedElsewhere(id, replicas, o) == nil {
		return true, nil
	}
	if _, known := sv.cfg.Clock.Offset(); !known {
		err = fault.Wrap(fault.Unavailable, "compare clocks", err)
	}
	return false, err
}

// ConfirmSnapshot asks the followers for their digests of the snapshot that ends at an entry. It implements
// consensus.Confirm.
func (sv *Supervisor) ConfirmSnapshot(id ident.SwarmID, own *consensus.Group, replicas []ident.NodeID,
	leader ident.NodeID, index, term uint64) (*consensus.Sum, error) {
	var sums []consensus.Sum
	members := len(replicas)
	answers := sv.AskForDigests(id, replicas, leader, index)
	if d, _ := sv.cfg.View.Current(); d != nil && id != ident.DirectoryGroup {
		// Lost replicas cannot confirm. This node counts, even while it joins.
		left := slices.DeleteFunc(slices.Clone(replicas), func(r ident.NodeID) bool {
			_, answered := answers[r]
			return r == sv.cfg.Self || r != leader && !answered && dirview.GivenUp(d, r)
		})
		members = min(members, len(left)+1)
	}
	_, rolledBack := own.MissingEntry()
	for _, g := range answers {
		// An empty replica cannot confirm. Nor can a lagging one, if this replica has lost its data.
		if g.Last == 0 || rolledBack && g.Last < index {
			members--
			continue
		}
		if g.Snapshot != nil {
			sums = append(sums, consensus.Sum(*g.Snapshot))
		}
	}
	return consensus.Confirm(index, term, sums, members)
}

// AskForDigests returns the status of the replicas other than this one and except, and makes them compute the digest
// of their snapshot that ends at an entry.
func (sv *Supervisor) AskForDigests(id ident.SwarmID, replicas []ident.NodeID, except ident.NodeID,
	index uint64) map[ident.NodeID]wire.GroupStatus {
	others := slices.DeleteFunc(slices.Clone(replicas), func(node ident.NodeID) bool { return node == except })
	return sv.cfg.Peers.GroupStatuses(id, others, except,
		func(p wire.Peer, ctx context.Context) (*wire.NodeStatus, error) {
			return p.DigestSnapshot(ctx, id, index)
		})
}

// PrepareTransfer returns nil once a follower can confirm this leader's snapshot that ends at an entry. It implements
// consensus.Config.BeforeSend. Errors: Unavailable.
func (sv *Supervisor) PrepareTransfer(id ident.SwarmID, replicas []ident.NodeID, to ident.NodeID, index,
	term uint64) error {
	if !sv.cfg.Peers.Reachable(context.Background(), to) { // so that the others compute no digests for it
		return fault.New(fault.Unavailable, "send snapshot", "node %s does not answer", to.Short())
	}
	var sums []consensus.Sum
	for _, g := range sv.AskForDigests(id, replicas, to, index) {
		if g.Last >= index && g.Snapshot != nil {
			sums = append(sums, consensus.Sum(*g.Snapshot))
		}
	}
	return consensus.ReadyToConfirm(index, term, sums, len(replicas))
}
