package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/wire"
)

// lagTime is how long a replica or a directory that is behind may take to get what others had.
const lagTime = 500 * time.Millisecond

// laggard is a part of a node that was behind when it was first asked.
type laggard struct {
	node  ident.NodeID
	group ident.SwarmID // 0: the node's directory
	want  uint64        // the version, or the entry, that others had
}

// lagProblems says what is behind on nodes that answer, and stays so: it asks them once more.
func (n *Node) lagProblems(ctx context.Context, s *Status) (out []Problem) {
	newest := s.DirectoryVersion
	for _, e := range s.Nodes {
		newest = max(newest, e.Version)
	}
	var found []laggard
	var nodes []ident.NodeID
	add := func(l laggard) {
		found = append(found, l)
		if !slices.Contains(nodes, l.node) {
			nodes = append(nodes, l.node)
		}
	}
	answers := make(map[ident.NodeID]bool)
	for _, e := range s.Nodes {
		if answers[e.ID] = e.Reachable; e.Reachable && e.Version < newest {
			add(laggard{node: e.ID, want: newest})
		}
	}
	for _, w := range s.Swarms {
		if w.ID == ident.DirectoryGroup || w.Leader.IsZero() { // nobody could catch up
			continue
		}
		for _, r := range w.Replicas {
			empty := r.Known && r.Last == 0 // it is being rebuilt, which its node says
			if r.Node != w.Joining && answers[r.Node] && !empty && (!r.Known || r.Lag > supervisor.CaughtUpLag) {
				add(laggard{r.Node, w.ID, r.Applied + r.Lag})
			}
		}
	}
	if len(found) == 0 {
		return nil
	}
	retry.Wait(ctx, nil, lagTime)
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	again := n.peers.Ask(ctx, nodes, wire.Peer.BriefStatus)
	again[n.id] = n.briefStatus()
	for _, l := range found {
		a := again[l.node]
		if a == nil {
			continue // it is gone meanwhile
		}
		name := "node " + l.node.Short()
		p := Problem{Try: "swarmd node show " + l.node.Short()}
		switch applied, known := peers.AppliedIn(a, l.group); {
		case l.group == 0 && a.DirectoryVersion < l.want:
			p.What = fmt.Sprintf("%s has version %d of the directory, others have %d: it may not know who has a mailbox",
				name, a.DirectoryVersion, l.want)
		case l.group == 0:
			continue
		case !known && len(a.Problems) == 0:
			p.What = fmt.Sprintf("%s runs, and its replica of swarm %s does not", name, l.group)
		case known && applied < l.want:
			p.What = fmt.Sprintf("%s: its replica of swarm %s is %d entries behind, and does not catch up: its disk or "+
				"its network is too slow", name, l.group, l.want-applied)
		default:
			continue
		}
		out = append(out, p)
	}
	return out
}
