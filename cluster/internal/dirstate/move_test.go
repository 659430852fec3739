package dirstate

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// town is a directory with its operator, its signers and the leaders of its swarms.
type town struct {
	*State
	f      *directory.ClusterFile
	serial uint64
	signed int // signers of the cluster file
}

func newTown(t testing.TB, signers, nodes int) *town {
	f := testFile(t, signers)
	return &town{State: ready(t, f, nodes), f: f, serial: begin, signed: signers}
}

func (w *town) order(o Order) Result {
	w.serial++
	o.Cluster, o.Serial = w.f.ID, w.serial
	c := NewOperate(adminKey, &o)
	c.Now = begin
	return w.Apply(Encode(c))
}

// joins registers node i under a token of its own.
func (w *town) joins(i int, change func(*directory.Node)) Result {
	secret := keyOf(fmt.Sprint("token ", i))
	w.order(Order{Verb: Admit, Ticket: Ticket{Key: secret.Public(), Until: unixms.Time(begin).Add(time.Hour),
		Nodes: 1}})
	r := NewRegister(nodeKey(i), [32]byte{}, &Descriptor{Cluster: w.f.ID, Serial: 1, Node: entry(i, change)})
	r.Now = begin
	r.UseTicket(secret)
	return w.Apply(Encode(r))
}

// misses has every signer but those among the nodes say that these are away.
func (w *town) misses(nodes ...int) (last Result) {
	var ids []ident.NodeID
	for _, i := range nodes {
		ids = append(ids, idOf(i))
	}
	w.serial++
	for i := range w.signed {
		if !slices.Contains(nodes, i) {
			last = w.Apply(Encode(NewAbsent(nodeKey(i), w.f.ID, w.serial, Missed{Dead: ids})))
		}
	}
	return last
}

// reports has a swarm's leader say that its group is as it should be.
func (w *town) reports(swarm *directory.Swarm) Result {
	for i := range 20 {
		if slices.Contains(swarm.Replicas, idOf(i)) {
			return w.Apply(Encode(NewReport(nodeKey(i), w.f.ID, swarm)))
		}
	}
	return Result{}
}

// rests plays the moves of replicas to their end and returns how many steps that took.
func (w *town) rests(t testing.TB) (steps int) {
	t.Helper()
	for ; steps < 1000; steps++ {
		i := slices.IndexFunc(w.swarms, func(s directory.Swarm) bool { return moving(&s) })
		if i < 0 {
			return steps
		}
		before := w.swarms[i]
		if r := w.reports(&before); r.Err != nil {
			t.Fatalf("report: %v", r.Err)
		}
	}
	t.Fatal("replicas move for ever")
	return 0
}

func idOf(i int) ident.NodeID {
	key := publicOf(nodeKey(i))
	return ident.NodeIDOf(key[:])
}

func (w *town) load() map[ident.NodeID]int {
	load := make(map[ident.NodeID]int)
	for _, s := range w.swarms {
		for _, id := range s.Replicas {
			load[id]++
		}
	}
	return load
}

func (w *town) state(i int) directory.State {
	n, _ := w.Node(idOf(i))
	return n.State
}

func TestNodesJoinByTokenOnce(t *testing.T) {
	w := newTown(t, 3, 5)
	secret := keyOf("token")
	ticket := Ticket{Key: secret.Public(), Until: unixms.Time(begin).Add(time.Hour), Nodes: 1}
	if r := w.order(Order{Verb: Admit, Ticket: ticket}); r.Err != nil {
		t.Fatal(r.Err)
	}
	join := func(i int, now unixms.Time) error {
		r := NewRegister(nodeKey(i), [32]byte{}, &Descriptor{Cluster: w.f.ID, Serial: 1, Node: entry(i, nil)})
		r.Now = now
		r.UseTicket(secret)
		if res := w.Apply(Encode(r)); res.Err != nil {
			return res.Err
		}
		return nil
	}
	stolen := NewRegister(nodeKey(8), [32]byte{},
		&Descriptor{Cluster: w.f.ID, Serial: 1, Node: entry(8, nil)})
	stolen.Ticket = &TicketProof{Key: secret.Public()}
	if r := w.Apply(Encode(stolen)); !errors.Is(r.Err, fault.Unauthenticated) {
		t.Errorf("a token without its secret: got %v, want unauthenticated", r.Err)
	}
	if err := join(5, begin); err != nil {
		t.Errorf("the node that the token is for: %v", err)
	}
	if err := join(6, begin); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("a second node: got %v, want unauthenticated", err)
	}
	w.order(Order{Verb: Admit, Ticket: ticket})
	if r := w.order(Order{Verb: Revoke, Ticket: ticket}); r.Err != nil || len(w.Tickets(begin)) != 0 {
		t.Errorf("revoke: got %v and %d tokens, want none left", r.Err, len(w.Tickets(begin)))
	}
	w.order(Order{Verb: Admit, Ticket: ticket})
	if err := join(6, ticket.Until); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("after an hour: got %v, want unauthenticated", err)
	}
}

func TestTheClusterSecretIsEnoughWhileTheOperatorSaysSo(t *testing.T) {
	w := newTown(t, 3, 5)
	w.order(Order{Verb: Admit, Ticket: Ticket{Until: unixms.Time(begin).Add(time.Minute), Nodes: 2}})
	for i := 5; i < 7; i++ {
		apply(t, w.State, register(w.f, i, 1, nil))
	}
	if r := w.Apply(register(w.f, 7, 1, nil)); !errors.Is(r.Err, fault.Unauthenticated) {
		t.Errorf("a third one: got %v, want unauthenticated", r.Err)
	}
}

func TestOrdersAreTheAdminsAndCountOnce(t *testing.T) {
	w := newTown(t, 3, 5)
	o := Order{Cluster: w.f.ID, Serial: begin + 1, Verb: Drain, Node: idOf(4)}
	forged, given := NewOperate(nodeKey(0), &o), NewOperate(adminKey, &o)
	forged.Now, given.Now = begin, begin
	if r := w.Apply(Encode(forged)); !errors.Is(r.Err, fault.Unauthenticated) {
		t.Errorf("signed by a node: got %v, want unauthenticated", r.Err)
	}
	apply(t, w.State, Encode(given))
	before := w.Version()
	if r := w.Apply(Encode(given)); r.Err != nil || r.Version != before {
		t.Errorf("again: got %v and version %d, want version %d", r.Err, r.Version, before)
	}
	old := NewOperate(adminKey, &Order{Cluster: w.f.ID, Serial: begin + 2, Verb: Undrain, Node: idOf(4)})
	old.Now = unixms.Time(begin).Add(time.Hour)
	if r := w.Apply(Encode(old)); !errors.Is(r.Err, fault.Denied) {
		t.Errorf("an hour later: got %v, want denied", r.Err)
	}
	w.serial = begin + 9
	w.order(Order{Verb: Remove, Node: idOf(0)})
	if r := w.Apply(Encode(given)); !errors.Is(r.Err, fault.Stale) {
		t.Errorf("after another one: got %v, want stale", r.Err)
	}
	w.rests(t)
	if w.load()[idOf(0)] != 0 || w.state(0) != directory.Draining {
		t.Errorf("a signer that shall leave: got %d replicas in state %d, want none and that it stays",
			w.load()[idOf(0)], w.state(0))
	}
}

func TestFoundersBeginAtRestUnderTheirFirstNames(t *testing.T) {
	for nodes := 3; nodes < 20; nodes++ {
		d := current(t, newTown(t, 3, nodes).State)
		for i := range d.Swarms {
			if moving(&d.Swarms[i]) || d.Swarms[i].Config != 1 {
				t.Errorf("%d nodes: swarm %s begins with a move", nodes, d.Swarms[i].ID)
			}
		}
		for i := range d.Nodes {
			if len(d.Nodes[i].Rebuilt) > 0 {
				t.Errorf("%d nodes: a replica begins under another name than its first", nodes)
			}
		}
	}
}

func TestNewNodesGetTheirShare(t *testing.T) {
	w := newTown(t, 5, 5)
	for i := 5; i < 9; i++ {
		if r := w.joins(i, nil); r.Err != nil {
			t.Fatal(r.Err)
		}
		w.rests(t)
	}
	for i := range 9 { // 15 replicas
		if n := w.load()[idOf(i)]; n < 1 || n > 2 {
			t.Errorf("node %d has %d replicas, want 1 or 2", i, n)
		}
	}
}

func TestDrainedNodeIsEmptiedAndFilledAgain(t *testing.T) {
	w := newTown(t, 3, 5)
	before := slices.Clone(w.swarms)
	w.order(Order{Verb: Drain, Node: idOf(4)})
	w.rests(t)
	left, _ := w.Node(idOf(4))
	for _, s := range w.swarms {
		if had := slices.Contains(before[s.ID-1].Replicas,
			idOf(4)); had != (left.ReplicaIncarnation(s.ID) == 1) {
			t.Errorf("swarm %s: its next replica there has incarnation %d, want a new one only where it "+
				"had one",
				s.ID, left.ReplicaIncarnation(s.ID))
		}
	}
	if n := w.load()[idOf(4)]; n != 0 || w.state(4) != directory.Draining {
		t.Errorf("got %d replicas in state %d, want none on a draining node", n, w.state(4))
	}
	w.order(Order{Verb: Undrain, Node: idOf(4)})
	w.rests(t)
	if n := w.load()[idOf(4)]; n < 2 || w.state(4) != directory.Alive {
		t.Errorf("got %d replicas in state %d, want its share on a node that is alive", n, w.state(4))
	}
	w.order(Order{Verb: Remove, Node: idOf(4)})
	if w.state(4) == directory.Removed {
		t.Error("the node left before its replicas had moved")
	}
	w.rests(t)
	if w.state(4) != directory.Removed {
		t.Errorf("got state %d, want removed", w.state(4))
	}
	if r := w.Apply(register(w.f, 4, 9, nil)); !errors.Is(r.Err, fault.Unauthenticated) {
		t.Errorf("it comes back: got %v, want unauthenticated", r.Err)
	}
}

func TestDeadNodeIsReplacedOnceEnoughSignersMissIt(t *testing.T) {
	w := newTown(t, 5, 6)
	w.serial++
	w.Apply(Encode(NewAbsent(nodeKey(0), w.f.ID, w.serial, Missed{Dead: []ident.NodeID{idOf(5)}})))
	if w.state(5) != directory.Alive {
		t.Error("one signer declared a node dead")
	}
	itself := Missed{Dead: []ident.NodeID{idOf(5)}}
	if r := w.Apply(Encode(NewAbsent(nodeKey(5), w.f.ID, w.serial, itself))); r.Err == nil {
		t.Error("a node that signs nothing is heard")
	}
	w.misses(5)
	if w.state(5) != directory.Dead {
		t.Fatalf("got state %d, want dead", w.state(5))
	}
	w.rests(t)
	if n := w.load()[idOf(5)]; n != 0 {
		t.Errorf("the dead node has %d replicas, want none", n)
	}
	w.misses()
	w.rests(t)
	if n := w.load()[idOf(5)]; n < 2 || w.state(5) != directory.Alive {
		t.Errorf("it is back: got %d replicas in state %d, want its share", n, w.state(5))
	}
}

func TestReplicasWaitForANodeThatCanTakeThem(t *testing.T) {
	w := newTown(t, 3, 3)
	w.misses(2)
	if steps := w.rests(t); steps != 0 {
		t.Errorf("%d steps without a node to move to", steps)
	}
	w.joins(3, nil)
	w.rests(t)
	if load := w.load(); load[idOf(2)] != 0 || load[idOf(3)] != 3 {
		t.Errorf("got %v, want all 3 replicas on the new node", load)
	}
}

func TestZonesStayApart(t *testing.T) {
	zone := func(n int) func(*directory.Node) {
		return func(e *directory.Node) { e.Zone = fmt.Sprint("zone ", n) }
	}
	f := testFile(t, 3)
	w := &town{State: New(f), f: f, serial: begin, signed: 3}
	apply(t, w.State, found(6))
	for i := range 6 {
		apply(t, w.State, register(f, i, 1, zone(i%3)))
	}
	w.joins(6, zone(0))
	w.rests(t)
	w.order(Order{Verb: Drain, Node: idOf(0)})
	w.rests(t)
	for _, s := range w.swarms {
		seen := make(map[string]bool)
		for _, id := range s.Replicas {
			n, _ := w.Node(id)
			seen[n.Zone] = true
		}
		if len(seen) != 3 {
			t.Errorf("swarm %s has replicas in %d zones, want 3", s.ID, len(seen))
		}
	}
}

// TestEveryStepKeepsTheReplicas plays nodes that come, go and die in any order, while groups follow what the
// directory wants in any order.
func TestEveryStepKeepsTheReplicas(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := newTown(t, 3, rapid.IntRange(3, 6).Draw(rt, "nodes"))
		next := len(w.nodes)
		for range rapid.IntRange(1, 40).Draw(rt, "steps") {
			before := slices.Clone(w.swarms)
			some := rapid.IntRange(0, next-1)
			switch rapid.IntRange(0, 7).Draw(rt, "event") {
			case 0:
				if next < 12 {
					zone := rapid.SampledFrom([]string{"", "a", "b"}).Draw(rt, "zone")
					w.joins(next, func(n *directory.Node) { n.Zone = zone })
					next++
				}
			case 1:
				verb := rapid.SampledFrom([]Verb{Drain, Undrain, Remove}).Draw(rt, "verb")
				w.order(Order{Verb: verb, Node: idOf(some.Draw(rt, "node"))})
			case 2:
				w.misses(rapid.SliceOfNDistinct(some, 0, 2, rapid.ID[int]).Draw(rt, "away")...)
			default:
				swarm := w.swarms[rapid.IntRange(0, len(w.swarms)-1).Draw(rt, "swarm")]
				w.reports(&swarm)
			}
			for i := range before {
				checkStep(rt, &before[i], &w.swarms[i])
			}
		}
		w.misses()
		for i := range next {
			w.order(Order{Verb: Undrain, Node: idOf(i)})
		}
		w.rests(t)
		for _, s := range w.swarms {
			for _, id := range s.Replicas {
				if n, _ := w.Node(id); n.State != directory.Alive {
					rt.Errorf("swarm %s rests with a replica on a node in state %d", s.ID, n.State)
				}
			}
		}
	})
}

func checkStep(t *rapid.T, old, now *directory.Swarm) {
	kept, came := 0, 0
	for _, id := range now.Replicas {
		if slices.Contains(old.Replicas, id) {
			kept++
		} else {
			came++
		}
	}
	same := slices.Equal(old.Replicas, now.Replicas) && old.Joining == now.Joining &&
		old.Leaving == now.Leaving
	switch {
	case !slices.IsSortedFunc(now.Replicas, compareIDs) ||
		len(slices.Compact(slices.Clone(now.Replicas))) != len(now.Replicas):
		t.Fatalf("swarm %s: replicas are not distinct and in order", now.ID)
	case kept < len(old.Replicas)-1 || kept <= len(old.Replicas)/2 || len(now.Replicas) < len(old.Replicas):
		t.Fatalf("swarm %s keeps %d of %d replicas", now.ID, kept, len(old.Replicas))
	case came > 0 && (came > 1 || !slices.Contains(now.Replicas, old.Joining)):
		t.Fatalf("swarm %s: a replica counts that did not join before", now.ID)
	case same != (old.Config == now.Config) || now.Config < old.Config:
		t.Fatalf("swarm %s: configuration %d follows %d", now.ID, now.Config, old.Config)
	}
}

func TestForeseenMovesAreTheOnesThatCome(t *testing.T) {
	w := newTown(t, 3, 5)
	d := current(t, w.State)
	moves, waiting := Foresee(d, Drain, idOf(4))
	if len(moves) != w.load()[idOf(4)] || len(waiting) != 0 {
		t.Errorf("got %d moves and %d that wait, want one for each of its %d replicas", len(moves),
			len(waiting),
			w.load()[idOf(4)])
	}
	w.order(Order{Verb: Drain, Node: idOf(4)})
	w.rests(t)
	for _, m := range moves {
		i := slices.IndexFunc(w.swarms, func(s directory.Swarm) bool { return s.ID == m.Swarm })
		if !slices.Contains(w.swarms[i].Replicas, m.To) || m.From != idOf(4) {
			t.Errorf("foreseen %+v, got replicas %v", m, w.swarms[i].Replicas)
		}
	}
	small := current(t, newTown(t, 3, 3).State)
	if moves, waiting := Foresee(small, Drain, idOf(2)); len(moves) != 0 || len(waiting) != 3 {
		t.Errorf("no node to spare: got %d moves and %d that wait, want 3 that wait", len(moves),
			len(waiting))
	}
}

// TestLimitsAreTheAdmins changes what clients may ask; the directory and a restarted replica have it.
func TestLimitsAreTheAdmins(t *testing.T) {
	w := newTown(t, 3, 5)
	want := directory.Params{QuotaBytes: 5 << 20, StampDifficulty: 9,
		Bounds: directory.Bounds{CreatesPerAddr: 77, UnreadBytes: 9 << 20}}
	w.order(Order{Verb: Limit, Params: want})
	if got := current(t, w.State).Params; got != want {
		t.Errorf("the directory says %+v, want %+v", got, want)
	}
	again := New(w.f)
	if err := again.Restore(w.Snapshot()); err != nil || again.params != want {
		t.Errorf("after a restart: %+v, %v, want %+v", again.params, err, want)
	}
	bad := NewOperate(adminKey, &Order{Cluster: w.f.ID, Serial: begin + 900, Verb: Limit,
		Params: directory.Params{QuotaBytes: 1}})
	bad.Now = begin
	if r := w.Apply(Encode(bad)); !errors.Is(r.Err, fault.Invalid) || current(t, w.State).Params != want {
		t.Errorf("a mailbox of a byte: got %v, want invalid", r.Err)
	}
}

func TestDrainDoesNotWaitForANodeThatIsDown(t *testing.T) {
	w := newTown(t, 3, 7)
	w.order(Order{Verb: Drain, Node: idOf(6)})
	chosen := w.swarms[slices.IndexFunc(w.swarms, func(s directory.Swarm) bool { return moving(&s) })].Joining
	had := w.load()[chosen]
	for signer, want := range []bool{true, false} { // one signer's word is not enough
		apply(t, w.State, Encode(NewAbsent(nodeKey(signer), w.f.ID, 1, Missed{Down: []ident.NodeID{chosen}})))
		waits := slices.ContainsFunc(w.swarms, func(s directory.Swarm) bool { return s.Joining == chosen })
		if waits != want {
			t.Fatalf("%d signers miss the node, and a move waits for it: got %t, want %t", signer+1, waits,
				want)
		}
	}
	w.rests(t)
	if w.load()[idOf(6)] != 0 || w.load()[chosen] != had {
		t.Errorf("got %d replicas on the drained node and %d on the one that is down, want 0 and %d",
			w.load()[idOf(6)], w.load()[chosen], had)
	}
}
