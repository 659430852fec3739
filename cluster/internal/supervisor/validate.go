package supervisor

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/internal/wire"
)

// CheckMembers wants a change of a group's members to lead to those that are listed: none of them loses its
// vote. unknown says that a server comes that is not listed, under this or an earlier incarnation: it may
// have been, or this replica is behind. Errors: Denied.
func CheckMembers(listed []consensus.ServerID, had, want []consensus.Server) (unknown bool, err error) {
	for _, s := range want {
		i := slices.IndexFunc(listed, func(l consensus.ServerID) bool { return l.Node == s.ID.Node })
		unknown = unknown || (i < 0 || s.ID.Incarnation > listed[i].Incarnation) && !slices.Contains(had, s)
	}
	for _, s := range had {
		if !s.NonVoter && slices.Contains(listed, s.ID) && !slices.Contains(want, s) {
			return false, fault.New(fault.Denied, "check members",
				"replica %s loses its vote, and the directory lists it", s.ID)
		}
	}
	return unknown, nil
}

// CommittedElsewhere wants other replicas than the leader to have committed an entry, which this one cannot
// judge by itself: as many as make a majority with the leader. If it is so old that their logs have it no
// more, that they were there has to do. Errors: Unavailable.
func (sv *Supervisor) CommittedElsewhere(id ident.SwarmID, replicas []ident.NodeID, o consensus.Offer) error {
	have, need := 0, len(replicas)/2
	for _, g := range sv.cfg.Peers.GroupStatuses(id, replicas, o.Leader,
		func(p wire.Peer, ctx context.Context) (*wire.NodeStatus, error) {
			return p.StatusOfEntry(ctx, id, o.Index)
		}) {
		same := g.Entry == nil || o.Digest == nil || *g.Entry == o.Digest()
		if g.Committed >= o.Index && same {
			have++
		}
	}
	if have < need {
		return fault.New(fault.Unavailable, "ask other replicas",
			"%d have entry %d, which this one cannot judge, want %d", have, o.Index, need)
	}
	return nil
}

// ValidateTime calls check with the time, which refuses a command for the time that a leader put on it. Before
// that counts clocks are compared: they may just have been set, here or elsewhere. And what other replicas
// have is taken: then clocks were wrong when it was made. As long as this node cannot tell whether its own
// clock is right, the error is Unavailable.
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
	if sv.CommittedElsewhere(id, replicas, o) == nil {
		return true, nil
	}
	if _, known := sv.cfg.Clock.Offset(); !known {
		err = fault.Wrap(fault.Unavailable, "compare clocks", err)
	}
	return false, err
}

// ConfirmSnapshot returns what other replicas than the leader have of the snapshot that ends with an entry, as
// consensus.Confirm does.
func (sv *Supervisor) ConfirmSnapshot(id ident.SwarmID, own *consensus.Group, replicas []ident.NodeID,
	leader ident.NodeID, index, term uint64) (*consensus.Sum, error) {
	var sums []*consensus.Sum
	members := len(replicas)
	answers := sv.cfg.Peers.GroupStatuses(id, replicas, leader, wire.Peer.BriefStatus)
	if d, _ := sv.cfg.View.Current(); d != nil && id != ident.DirectoryGroup {
		// Replicas that are gone confirm nothing. This node counts, also while it joins.
		left := slices.DeleteFunc(slices.Clone(replicas), func(r ident.NodeID) bool {
			_, answered := answers[r]
			return r == sv.cfg.Self || r != leader && !answered && dirview.GivenUp(d, r)
		})
		members = min(members, len(left)+1)
	}
	_, rolledBack := own.MissingEntry()
	for _, g := range answers {
		// An empty replica can confirm nothing. Nor can one that lags, if this one has lost what it had.
		if g.Last == 0 || rolledBack && g.Last < index {
			members--
			continue
		}
		sums = append(sums, (*consensus.Sum)(g.Snapshot))
	}
	return consensus.Confirm(index, term, sums, members)
}
