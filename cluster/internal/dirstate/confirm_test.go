package dirstate

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

var annsLabels = directory.Labels{Operator: "ann", Zone: "oslo", Weight: 300}

func confirmingOrders() []Order {
	long := strings.Repeat("x", directory.MaxLabel)
	return []Order{
		{Verb: Admit, Ticket: Ticket{Until: unixms.Time(begin).Add(time.Hour), Nodes: 1, Labels: annsLabels}},
		{Verb: Confirm, Confirmations: slices.Repeat([]Confirmation{{idOf(1),
			directory.Labels{Operator: long, Zone: long, Weight: 1}}}, MaxConfirmations)},
		{Verb: Confirm, Node: idOf(0), Confirmations: []Confirmation{{idOf(0), annsLabels}}},
	}
}

func TestOnlyAnAdminOfCurrentNodesConfirms(t *testing.T) {
	old := newFleet(t, spell("abc", ""), 3, directory.PlacementProtocol-1)
	w := upgradedFleet(t, spell("abc", ""), 3)
	for _, o := range confirmingOrders() {
		before := old.Snapshot()
		if r := old.order(o); !errors.Is(r.Err, fault.ErrVersion) || !bytes.Equal(old.Snapshot(), before) {
			t.Errorf("verb %d with older nodes: got %v, want a refusal that changes nothing", o.Verb, r.Err)
		}
		o.Cluster, o.Serial = w.f.ID, w.serial+1
		forged := NewOperate(nodeKey(0), &o)
		forged.Now = begin
		if r := w.Apply(Encode(forged)); !errors.Is(r.Err, fault.Unauthenticated) {
			t.Errorf("verb %d by a node: got %v, want unauthenticated", o.Verb, r.Err)
		}
		w.must(w.order(o)).restarts(t)
	}
	older := register(w.f, 3, 1, declaring(annsLabels, directory.PlacementProtocol-1))
	if r := w.Apply(older); !errors.Is(r.Err, fault.Denied) {
		t.Errorf("an older node joins: got %v, want denied", r.Err)
	}
	invented := directory.Labels{Operator: "new", Weight: 9000}
	for _, i := range []int{0, 3} { // confirmed by the order, and by the ticket
		w.declare(i, invented)
		if n, _ := w.Node(idOf(i)); n.Labels() != annsLabels || w.annex.Confirmed[n.ID].Labels != invented {
			t.Errorf("node %d: got %v, want %v", i, n.Labels(), annsLabels)
		}
	}
}

func TestFounderNeedsItsOwnCertificate(t *testing.T) {
	f := testFile(t, 3)
	valid := CertifyFounder(adminKey, f.ID, Confirmation{idOf(0), annsLabels})
	certificates := [][]byte{valid, valid, CertifyFounder(nodeKey(2), f.ID, Confirmation{idOf(2), annsLabels}), valid[:20], nil}
	s := New(f)
	apply(t, s, found(len(certificates)))
	for i, certificate := range certificates {
		r := NewRegister(nodeKey(i), [32]byte{}, &Descriptor{Cluster: f.ID, Serial: 1, Node: entry(i, ofThisRelease)})
		r.Now, r.Certificate = begin, certificate
		apply(t, s, Encode(r))
	}
	if n, _ := s.Node(idOf(0)); n.Labels() != annsLabels || len(s.annex.Confirmed) != 1 {
		t.Errorf("got %v and %d confirmed nodes, want %v and 1", n.Labels(), len(s.annex.Confirmed), annsLabels)
	}
}
