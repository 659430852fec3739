package dirstate

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// fleet is a town of any size whose moves complete at once.
type fleet struct {
	*town
	t      testing.TB
	index  map[ident.NodeID]int
	copied int    // slots in the replicas that have moved
	watch  func() // called after each step
}

// spell returns the labels of nodes, with one letter each for operator and zone. Either string may be empty.
func spell(operators, zones string) []directory.Labels {
	out := make([]directory.Labels, max(len(operators), len(zones)))
	for i := range out {
		out[i].Weight = directory.DefaultWeight
		if operators != "" {
			out[i].Operator = operators[i : i+1]
		}
		if zones != "" {
			out[i].Zone = zones[i : i+1]
		}
	}
	return out
}

func declaring(l directory.Labels, p directory.Protocol) func(*directory.Node) {
	return func(n *directory.Node) {
		n.SetLabels(l)
		n.OnionKeys = nil
		n.Announce(p)
	}
}

// newFleet founds a cluster as swarmd create does for one node, and swarmd init for more. With the current protocol,
// their labels are confirmed.
func newFleet(t testing.TB, founders []directory.Labels, replicas uint8, p directory.Protocol) *fleet {
	n := len(founders)
	f := testFile(t, min(7, n-1+n%2))
	w := &fleet{town: &town{State: New(f), f: f, serial: begin}, t: t, index: map[ident.NodeID]int{}, watch: func() {}}
	first := &Found{Now: begin, Expect: uint16(n), Swarms: uint16(n), Replication: replicas}
	if n == 1 {
		first.Params.SetGrows()
	}
	apply(t, w.State, Encode(first))
	for i, l := range founders {
		w.index[idOf(i)] = i
		r := NewRegister(nodeKey(i), [32]byte{}, &Descriptor{Cluster: f.ID, Serial: 1, Node: entry(i, declaring(l, p))})
		r.Now, r.Certificate = begin, CertifyFounder(adminKey, f.ID, Confirmation{idOf(i), l})
		apply(t, w.State, Encode(r))
		if w.Open() && w.WantedSigners() != nil {
			t.Fatal("the signers change before all founders have registered")
		}
	}
	return w.settle()
}

// grownFleet founds a cluster with the first node, and adds the others with confirming tokens.
func grownFleet(t testing.TB, nodes []directory.Labels, replicas uint8) *fleet {
	w := newFleet(t, nodes[:1], replicas, directory.CurrentProtocol)
	for _, l := range nodes[1:] {
		w.add(l, l).settle()
	}
	return w
}

// upgradedFleet founds a cluster with release 0.5 and upgrades it.
func upgradedFleet(t testing.TB, nodes []directory.Labels, replicas uint8) *fleet {
	w := newFleet(t, nodes, replicas, directory.PlacementProtocol-1)
	for i, l := range nodes {
		w.declare(i, l)
	}
	return w
}

func (w *fleet) must(r Result) *fleet {
	w.t.Helper()
	if r.Err != nil {
		w.t.Fatal(r.Err)
	}
	w.watch()
	return w
}

func (w *fleet) declare(i int, l directory.Labels) *fleet {
	w.serial++
	return w.must(w.Apply(register(w.f, i, w.serial-begin+1, func(n *directory.Node) {
		if listed, ok := w.Node(n.ID); ok {
			n.Rebuilt = listed.Rebuilt[:len(listed.Rebuilt)-1] // without its protocol
		}
		declaring(l, directory.CurrentProtocol)(n)
	})))
}

// add has a node join with a token that confirms some labels, unless they are zero.
func (w *fleet) add(declared, confirmed directory.Labels) *fleet {
	i := len(w.nodes)
	w.index[idOf(i)] = i
	w.must(w.order(Order{Verb: Admit, Ticket: Ticket{Until: unixms.Time(begin).Add(time.Hour), Nodes: 1, Labels: confirmed}}))
	return w.declare(i, declared)
}

func (w *fleet) confirmAll(labels []directory.Labels) *fleet {
	var all []Confirmation
	for i, l := range labels {
		all = append(all, Confirmation{idOf(i), l})
	}
	for some := range slices.Chunk(all, MaxConfirmations) {
		w.must(w.order(Order{Verb: Confirm, Confirmations: some}))
	}
	return w
}

// lose has the signers report these nodes as dead, and no others.
func (w *fleet) lose(nodes ...int) *fleet {
	var missed Missed
	for _, i := range nodes {
		missed.Dead = append(missed.Dead, idOf(i))
	}
	w.serial++
	for _, id := range w.Signers().Nodes() {
		w.must(w.Apply(Encode(NewAbsent(nodeKey(w.index[id]), w.f.ID, w.serial, missed))))
	}
	return w
}

// settle completes all moves and changes of signers. It skips the reports, whose signatures would take most of the time.
func (w *fleet) settle() *fleet {
	w.t.Helper()
	for range 200 * len(w.nodes) {
		if !w.completeMoves() && !w.electSigners() {
			return w
		}
	}
	w.t.Fatal("the cluster never comes to rest")
	return w
}

func (w *fleet) completeMoves() (any bool) {
	for i := range w.swarms {
		s := &w.swarms[i]
		if !s.Joining.IsZero() {
			w.copied += w.count(s.ID, 0)
		}
		for moving(s) {
			w.advance(s)
			any = true
		}
	}
	if w.moving != nil {
		w.assignSlots(w.moving)
		w.moving, w.perStep, any = nil, ident.SlotCount, true
	}
	if any {
		w.must(w.reconcile(begin, false))
	}
	return any
}

func (w *fleet) electSigners() bool {
	wanted, now := w.WantedSigners(), w.Signers()
	if wanted == nil {
		return false
	}
	set, err := w.Successor(0, wanted)
	if err != nil {
		w.t.Fatal(err)
	}
	for i, id := range now.Nodes()[:now.T] {
		set.Votes = append(set.Votes, set.Vote(w.f.ID, uint8(i), nodeKey(w.index[id])))
	}
	w.must(w.Apply(Encode(&Appoint{Set: set})))
	return true
}

// held returns the slots of each node.
func (w *fleet) held() []int {
	out := make([]int, len(w.nodes))
	for _, s := range w.swarms {
		for _, id := range s.Replicas {
			out[w.index[id]] += w.count(s.ID, 0)
		}
	}
	return out
}

// byKind has the functions that name a node's domains.
var byKind = map[string]func(directory.Labels) string{
	OperatorDomain: func(l directory.Labels) string { return l.Operator },
	ZoneDomain:     func(l directory.Labels) string { return l.Zone },
}

// most returns the largest number of a group's nodes in one domain.
func (w *fleet) most(kind string, group []ident.NodeID) (most int) {
	count := make(map[string]int)
	for _, id := range group {
		n, _ := w.Node(id)
		name := byKind[kind](n.Labels())
		count[name]++
		most = max(most, count[name])
	}
	return most
}

func (w *fleet) wantSafeSwarms(kind string) {
	w.t.Helper()
	for _, s := range w.swarms {
		if got := w.most(kind, s.Replicas); 2*got > len(s.Replicas) {
			w.t.Fatalf("swarm %s has %d of %d replicas in one %s%s", s.ID, got, len(s.Replicas), kind, w)
		}
	}
}

func (w *fleet) wantSafe(kind string) {
	w.t.Helper()
	w.wantSafeSwarms(kind)
	set := w.Signers()
	if got := w.most(kind, set.Nodes()); len(set.Signers)-got < int(set.T) {
		w.t.Fatalf("%d of %d signers are in one %s, and %d must sign%s", got, len(set.Signers), kind, set.T, w)
	}
}

// wantBalanced checks that no node holds more than 1.25 times its share plus one replica. The shares are those of water
// that rises in all nodes by their weights, until a node has all slots or its domain of a kind, if any, has half a swarm.
func (w *fleet) wantBalanced(weights []directory.Labels, kind string) {
	w.t.Helper()
	replicas := len(w.swarms[0].Replicas)
	shares, inDomain := make([]float64, len(weights)), make(map[string]float64)
	domain := func(i int) string {
		if kind == "" {
			return ""
		}
		return byKind[kind](weights[i])
	}
	const drops = 2000
	for range drops {
		var open []int
		total := 0.0
		for i, l := range weights {
			if shares[i] < ident.SlotCount && (kind == "" || inDomain[domain(i)] < float64(replicas/2*ident.SlotCount)) {
				open = append(open, i)
				total += float64(l.Weight)
			}
		}
		for _, i := range open {
			drop := float64(replicas*ident.SlotCount) / drops * float64(weights[i].Weight) / total
			shares[i] += drop
			inDomain[domain(i)] += drop
		}
	}
	replica := 0
	for _, s := range w.swarms {
		replica = max(replica, w.count(s.ID, 0))
	}
	for i, held := range w.held() {
		if limit := 1.25*shares[i] + float64(replica); float64(held) > limit {
			w.t.Fatalf("node %d holds %d slots, want at most %.0f for a share of %.0f%s", i, held, limit, shares[i], w)
		}
	}
}

func (w *fleet) String() string {
	text := "\n"
	for i, held := range w.held() {
		n, _ := w.Node(idOf(i))
		text += fmt.Sprintf("%v=%d ", n.Labels(), held)
	}
	return text
}
