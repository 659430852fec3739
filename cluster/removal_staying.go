package cluster

import (
	"context"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// StayingReplica is a replica on which a removal relies, and that is not known to be intact.
type StayingReplica struct {
	Swarm        ident.SwarmID `json:"swarm"`
	Node         ident.NodeID  `json:"node"`
	State        StayingState  `json:"state"`
	MissingBytes uint64        `json:"missing_bytes,omitempty"` // an upper bound; 0 if it is not known
}

// StayingState is the reason why a replica is not known to be intact.
type StayingState string

// A removal waits for replicas in any of these states. That of lost nodes waits only for the first, and lists none of a swarm
// that has an intact one.
const (
	StayingReading    StayingState = "reading"    // it is reading its files
	StayingIncomplete StayingState = "incomplete" // it is fetching lost records
	StayingBehind     StayingState = "behind"     // it is catching up or stopped, or does not report on its files
)

// addStaying examines the swarms that lose a copy. It sets p.Staying, and p.Waiting if the removal cannot go on yet.
func (n *Node) addStaying(ctx context.Context, v *removalView, p *RemovalPlan) {
	homes := dirstate.Homes(v.d, v.pending)
	found := make([][]StayingReplica, len(v.d.Swarms))
	var asking sync.WaitGroup
	for i := range v.d.Swarms {
		w := &v.d.Swarms[i]
		if _, surplus := dirstate.Surplus(w, v.pending, homes); surplus || v.Lost && v.hasPending(w.Members()) {
			asking.Go(func() { found[i] = n.examineStaying(ctx, v, w) })
		}
	}
	asking.Wait()
	p.Staying = slices.Concat(found...)
	for _, r := range p.Staying {
		if r.State == StayingReading || !v.Lost {
			p.Waiting = "the remaining copies are not known to be intact yet"
		}
	}
}

// examineStaying returns the part of RemovalPlan.Staying for one swarm.
func (n *Node) examineStaying(ctx context.Context, v *removalView, w *directory.Swarm) (out []StayingReplica) {
	nodes := dirstate.Without(w.Wanted(), v.pending)
	answers := n.swarms.SurveyAll(ctx, w.ID, v.reachable(nodes), v.Began)
	leader, _ := peers.GroupIn(v.answers[groupStatus(w.ID, w.Members(), v.answers).Leader], w.ID)
	for _, node := range nodes {
		g := answers[node]
		r := StayingReplica{Swarm: w.ID, Node: node, MissingBytes: g.MissingBytes}
		switch {
		case g.Reading:
			r.State = StayingReading
		case g.Incomplete:
			r.State = StayingIncomplete
		case !g.Intact() || g.Last+supervisor.CaughtUpLag < leader.Committed:
			r.State = StayingBehind
		case !g.Read && !v.Began.IsZero():
			r.State = StayingBehind
		case v.Lost && node != w.Joining:
			return nil
		default:
			continue
		}
		out = append(out, r)
	}
	return out
}
