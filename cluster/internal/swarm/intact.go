package swarm

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// A replica that is fetching lost records votes and serves, but it is no substitute for another copy.

const (
	// yieldPause is the least time between two transfers of the leadership by an incomplete replica. Its successor may have
	// reasons to hand it back.
	yieldPause = time.Minute
	// surveyLife is how long before a replica began to leave the others may have begun their survey. It spares them a second
	// one after that of swarmd node remove.
	surveyLife = time.Hour
)

// yieldIfIncomplete transfers the leadership to an intact replica if this one is not, and reports whether it did. The leader
// serves all subscriptions.
func (r *Replica) yieldIfIncomplete(ctx context.Context) bool {
	if r.store.Healing() == "" || time.Since(r.yieldedAt) < yieldPause {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, supervisor.ChangeTimeout)
	defer cancel()
	committed := r.group.Committed()
	for node, g := range r.svc.peers.GroupStatuses(r.id, supervisor.Voters(r.group), r.svc.id, wire.Peer.BriefStatus) {
		if g.Intact() && !g.Full && g.Applied+supervisor.CaughtUpLag >= committed {
			r.yieldedAt = time.Now()
			return r.group.TransferLeadershipTo(ctx, node) == nil
		}
	}
	return false
}

// mayDropLeaving reports whether a majority of the replicas that stay is intact. Until then, the one that has left the Raft group
// keeps its files and supplies records. A new replica has verified all that it received, so the others read their files only if
// the swarm may be shrinking.
func (r *Replica) mayDropLeaving(ctx context.Context, d *directory.Directory, w *directory.Swarm) bool {
	if r.leavingSince.IsZero() {
		r.leavingSince = time.Now()
	}
	var since time.Time
	if dirstate.Homes(d, nil) <= len(w.Replicas) {
		since = r.leavingSince.Add(-surveyLife)
	}
	intact := 0
	for _, g := range r.svc.SurveyAll(ctx, r.id, w.Replicas, since) {
		if g.Intact() && !g.Reading {
			intact++
		}
	}
	return intact > len(w.Replicas)/2
}
