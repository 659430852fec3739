package dirstate

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/unixms"
)

func (w *fleet) wantNoSignerMajority(kind string) {
	w.t.Helper()
	signers := w.Signers().Nodes()
	if got := w.most(kind, signers); 2*got > len(signers) {
		w.t.Fatalf("%d of %d signers are in one %s%s", got, len(signers), kind, w)
	}
}

func TestZonesGiveNeitherOfTwoOperatorsTheDirectory(t *testing.T) {
	for operators, zones := range map[string]string{"aaabb": "xyzxy", "ababab": "xxyyzz", "bbaaa": "xyxyz"} {
		for _, build := range origins {
			w := build(t, spell(operators, zones), 3)
			w.wantNoSignerMajority(OperatorDomain)
			w.wantNoSignerMajority(ZoneDomain)
		}
	}
}

func TestNewOperatorReplacesADeadSigner(t *testing.T) {
	nodes := spell("abcd", "")
	w := grownFleet(t, nodes[:3], 3).lose(2).settle().add(nodes[3], nodes[3]).settle()
	if got := w.Signers().Nodes(); len(got) != 3 || w.signs(nodeKey(2).Public()) {
		t.Errorf("got signers %v, want the three live nodes", got)
	}
}

func TestUnconfirmedNodesCeaseToSign(t *testing.T) {
	w := upgradedFleet(t, spell("aaaaa", ""), 3).confirmAll(spell("a", ""))
	for _, l := range spell("bc", "") {
		w.add(l, l).settle()
	}
	w.wantNoSignerMajority(OperatorDomain)
}

func TestReplacedSignerWaitsForItsSuccessor(t *testing.T) {
	nodes := spell("aaabc", "")
	w := grownFleet(t, nodes, 3)
	w.watch = func() { w.wantNoSignerMajority(OperatorDomain) }
	w.must(w.order(Order{Verb: Admit, Ticket: Ticket{Until: unixms.Time(begin).Add(time.Hour), Nodes: 1, Labels: nodes[4]}}))
	w.must(w.order(Order{Verb: Remove, Node: idOf(4)})).settle()
	w.add(nodes[4], nodes[4]).electSigners()
	if got := w.settle().Removed(); len(got) != 1 {
		t.Errorf("got %v removed, want the former node", got)
	}
}
