package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// signerList is the command that shows which signers are down and how to replace them.
const signerList = "swarmd signer list"

// fewChanges is the number of remaining changes by vote at which status warns.
const fewChanges = 10

// signerRenewalProblems warns when the admin key must sign the signer set again. Signers can replace each
// other only a limited number of times.
func signerRenewalProblems(set *directory.SignerSet) []Problem {
	left := directory.AdminSets - 1 - set.Number%directory.AdminSets
	if left > fewChanges {
		return nil
	}
	what := "the signers can replace lost signers " + strconv.Itoa(int(left)) +
		" more times before the admin key must sign"
	if left == 0 {
		what = "lost signers are no longer replaced automatically until the admin key has signed"
	}
	return []Problem{{What: what, Try: "swarmd signer renew --admin-key admin.key"}}
}

// signerProblems reports unreachable signers, both before and after the directory can no longer be signed. start is
// the clause that names the nodes to start.
func signerProblems(set *directory.SignerSet, d *directory.Directory, led bool, away int, start string) []Problem {
	until := d.ValidUntil.Time().Add(directory.Grace)
	late := ": nodes cannot join, leave or move, and after " + until.UTC().Format("2006-01-02 15:04") +
		" UTC clients need answers from more than half of them"
	switch spare := len(set.Signers) - int(set.T); {
	case !led:
		return []Problem{{What: "the directory has no leader" + late + start, Try: signerList}}
	case away > spare:
		return []Problem{{What: "too few signers are left to sign the directory" + late + start,
			Try: signerList}}
	case away > 0 && away == spare:
		return []Problem{{What: "the directory cannot lose another signer" + start, Try: signerList}}
	}
	return nil
}

// lostHint returns the clause that names the command for nodes that are down, or "" if none is.
func (s *Status) lostHint() string {
	var down []string
	for _, e := range s.Nodes {
		if !e.Reachable && !e.Slow && e.State != directory.Removed {
			down = append(down, e.Arg)
		}
	}
	if len(down) == 0 {
		return ""
	}
	return "; if gone for good, run `swarmd node remove " + strings.Join(down, " ") + " --lost`"
}

// nodeProblems returns the problems that the nodes report, and one for each node that has not answered.
func (n *Node) nodeProblems(s *Status, d *directory.Directory, answers map[ident.NodeID]*wire.NodeStatus) (out []Problem) {
	for _, e := range s.Nodes {
		switch {
		case e.Reachable:
			for _, reported := range answers[e.ID].Problems {
				out = append(out, s.nodeProblem(e.ID, ": "+reported))
			}
		case e.Slow:
			p := s.nodeProblem(e.ID, fmt.Sprintf(" at %s does not answer within %s, but is still connected: it or the "+
				"line to it is overloaded, or has only just failed", e.PeerAddr, peers.Timeout))
			p.Try = "swarmd status --watch"
			out = append(out, p)
		case e.State != directory.Removed:
			listed, _ := d.Node(e.ID)
			out = append(out, s.nodeProblem(e.ID, " at "+e.PeerAddr+" does not answer"+n.dir.DescribeAbsence(listed)))
		}
	}
	return out
}

// absences counts the replicas that have not reported: those on slow nodes, and the others. start is the clause that
// names those whose nodes are down, or "". A node that answers reports itself why a replica does not run.
func (w *SwarmStatus) absences(s *Status) (slow, away int, start string) {
	var down []string
	for _, r := range w.Replicas {
		i := slices.IndexFunc(s.Nodes, func(e NodeStatus) bool { return e.ID == r.Node })
		switch {
		case r.Known:
		case i >= 0 && s.Nodes[i].Slow:
			slow++
		default:
			away++
			if i >= 0 && !s.Nodes[i].Reachable && s.Nodes[i].State != directory.Removed {
				down = append(down, s.Nodes[i].DisplayName+" at "+s.Nodes[i].PeerAddr)
			}
		}
	}
	if len(down) > 0 {
		start = "; start " + strings.Join(down, " or ") + s.lostHint()
	}
	return slow, away, start
}

// problems returns the problems of a swarm of s.
func (w *SwarmStatus) problems(d *directory.Directory, signers *directory.SignerSet, s *Status) (out []Problem) {
	slow, away, start := w.absences(s)
	show := "swarmd swarm show " + w.ID.String()
	if w.Leader.IsZero() && slow > 0 && 2*away < len(w.Replicas) { // one of the slow ones may lead
		name := "swarm " + w.ID.String()
		if w.ID == ident.DirectoryGroup {
			name = "the directory"
		}
		return []Problem{{What: name + " has no leader among the nodes that answer in time" + start, Try: show}}
	}
	if w.ID == ident.DirectoryGroup {
		return signerProblems(signers, d, !w.Leader.IsZero(), away, start)
	}
	if lost, ok := w.majorityLost(d, s); ok {
		return append(out, lost)
	}
	if w.Leader.IsZero() {
		what := "swarm " + w.ID.String() + " has no leader: it rejects writes" + start
		return append(out, Problem{What: what, Try: show})
	}
	return out
}

// majorityLost reports a swarm whose replicas are mostly damaged and empty. Only the operator can choose the
// copy to continue from.
func (w *SwarmStatus) majorityLost(d *directory.Directory, s *Status) (p Problem, ok bool) {
	var empty []string
	for _, r := range w.Replicas {
		e, listed := d.Node(r.Node)
		if r.Stopped || r.Known && r.Last == 0 && listed && e.ReplicaIncarnation(w.ID) != e.Incarnation<<16 {
			empty = append(empty, s.node(r.Node).DisplayName)
		}
	}
	if !w.Leader.IsZero() || len(w.Replicas)-len(empty) > len(w.Replicas)/2 {
		return p, false
	}
	try := "swarmd swarm accept " + w.ID.String() + " --dry-run"
	if len(w.Replicas) == 1 {
		return Problem{What: "swarm " + w.ID.String() + " is stopped: its only replica is damaged", Try: try}, true
	}
	left := "no other node has a copy"
	if best := w.bestCopy(); best.Last > 0 {
		left = s.subject(best.Node) + " has the log up to entry " + strconv.FormatUint(best.Last, 10)
	}
	return Problem{What: "swarm " + w.ID.String() + " rejects writes: most of its replicas, on " +
		strings.Join(empty, " and ") + ", are damaged; " + left +
		"; start the nodes that are down, or accept the best copy on its node",
		Try: try}, true
}

// blockedMoves reports replicas that must leave their node and have no destination.
func (s *Status) blockedMoves(d *directory.Directory) (out []Problem) {
	replicas := make(map[ident.NodeID]int)
	for _, m := range dirstate.Waiting(d) {
		replicas[m.From]++
	}
	for _, e := range s.Nodes {
		if n := replicas[e.ID]; n > 0 {
			why, remove := "is drained", "swarmd node remove "+e.Arg
			if e.State == directory.Dead {
				why, remove = "is dead", remove+" --lost"
			}
			what := fmt.Sprintf("%s %s, and no other node can take its %d replicas: add one, or keep fewer "+
				"copies with `%s`", s.subject(e.ID), why, n, remove)
			out = append(out, Problem{What: what, Try: "swarmd join-token create", Node: e.ID, ID: ProblemStuck})
		}
	}
	return out
}

// lagTime is how long a lagging replica or directory gets to catch up before status reports it.
const lagTime = 500 * time.Millisecond

// laggard is a replica or directory that was behind at the first poll.
type laggard struct {
	node  ident.NodeID
	group ident.SwarmID // 0: the node's directory
	want  uint64        // the version or index that the others had
}

// lagProblems polls lagging nodes a second time, and reports those that have not caught up.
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
		answers[e.ID] = e.Reachable
		if e.Reachable && e.Version < newest {
			add(laggard{node: e.ID, want: newest})
		}
	}
	for _, w := range s.Swarms {
		if w.ID == ident.DirectoryGroup || w.Leader.IsZero() { // no replica can catch up without a leader
			continue
		}
		for _, r := range w.Replicas {
			empty := r.Known && r.Last == 0 // its node reports the rebuild
			if r.Node == w.Joining || !answers[r.Node] || empty {
				continue
			}
			unled := r.Leaderless && r.Node != w.Leaving
			if !r.Known || unled || r.Lag > supervisor.CaughtUpLag {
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
	slices.SortStableFunc(found, func(a, b laggard) int { return cmp.Compare(s.position(a.node), s.position(b.node)) })
	for _, l := range found {
		a := again[l.node]
		if a == nil {
			continue // the replica was removed
		}
		var predicate string
		switch g, known := peers.GroupIn(a, l.group); {
		case l.group == 0 && a.DirectoryVersion < l.want:
			predicate = fmt.Sprintf(" has version %d of the directory, others have %d: it may route "+
				"requests to the wrong swarm", a.DirectoryVersion, l.want)
		case l.group == 0:
			continue
		case !known && len(a.Problems) == 0:
			predicate = fmt.Sprintf(" is running, but its replica of swarm %s is not", l.group)
		case g.Fetch.Total > 0:
			predicate = fmt.Sprintf(": its replica of swarm %s is fetching the data that it missed: keep the other "+
				"replicas running until it has caught up", l.group)
		case known && !g.Stopped && !g.Leads && g.Leader.IsZero():
			predicate = fmt.Sprintf(": its replica of swarm %s has not heard from the leader: it has only just "+
				"started, or the line between them is broken", l.group)
		case known && g.Applied < l.want:
			predicate = fmt.Sprintf(": its replica of swarm %s is %d entries behind and is not catching "+
				"up: its disk or network is too slow", l.group, l.want-g.Applied)
		default:
			continue
		}
		out = append(out, s.nodeProblem(l.node, predicate))
	}
	return out
}
