package dirstate

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// origins are the ways in which a cluster gets confirmed labels.
var origins = map[string]func(testing.TB, []directory.Labels, uint8) *fleet{
	"grown": grownFleet,
	"founded": func(t testing.TB, nodes []directory.Labels, replicas uint8) *fleet {
		return newFleet(t, nodes, replicas, directory.CurrentProtocol)
	},
	"upgraded": func(t testing.TB, nodes []directory.Labels, replicas uint8) *fleet {
		return upgradedFleet(t, spell(strings.Repeat("x", len(nodes)), ""), replicas).confirmAll(nodes).settle()
	},
}

// allowsSpread reports whether three nodes differ in all the given kinds of domain.
func allowsSpread(nodes []directory.Labels, kinds ...string) bool {
	differ := func(a, b directory.Labels) bool {
		return !slices.ContainsFunc(kinds, func(kind string) bool { return byKind[kind](a) == byKind[kind](b) })
	}
	for i, a := range nodes {
		for j, b := range nodes[:i] {
			if differ(a, b) && slices.ContainsFunc(nodes[:j], func(c directory.Labels) bool { return differ(a, c) && differ(b, c) }) {
				return true
			}
		}
	}
	return false
}

// wantSafeZones is wantSafe with fewer than three operators. Two must share the signers, which has a test of its own.
func (w *fleet) wantSafeZones(nodes []directory.Labels) {
	w.t.Helper()
	if slices.ContainsFunc(nodes, func(l directory.Labels) bool { return l.Operator != nodes[0].Operator }) {
		w.wantSafeSwarms(ZoneDomain)
	} else {
		w.wantSafe(ZoneDomain)
	}
}

// checkPlacement checks the promises for three replicas.
func checkPlacement(t *testing.T, name string, nodes []directory.Labels) {
	for _, origin := range slices.Sorted(maps.Keys(origins)) {
		t.Run(name+"/"+origin, func(t *testing.T) {
			w := origins[origin](t, nodes, 3)
			switch {
			case allowsSpread(nodes, OperatorDomain, ZoneDomain):
				w.wantSafe(OperatorDomain)
				w.wantSafe(ZoneDomain)
			case allowsSpread(nodes, OperatorDomain):
				w.wantSafe(OperatorDomain)
				w.wantBalanced(nodes, OperatorDomain)
			case allowsSpread(nodes, ZoneDomain):
				w.wantSafeZones(nodes)
				w.wantBalanced(nodes, ZoneDomain)
			default:
				w.wantBalanced(nodes, "")
			}
		})
	}
}

func TestNoOperatorOrZoneHasAMajority(t *testing.T) {
	testenv.Slow(t)
	for _, of := range []string{"abca", "abcab", "aaaabbc", "abcaaa", "aaabbbccc", "aabb", "abcdabcdaaaa"} {
		checkPlacement(t, "operators "+of, spell(of, ""))
		checkPlacement(t, "zones "+of, spell("", of))
	}
	checkPlacement(t, "one solution", spell("aabbc", "xyxzx"))
	checkPlacement(t, "operators or zones", spell("aaabc", "xyzxx"))
}

func randomLabels(random *rand.Rand, n int) []directory.Labels {
	operators, zones := 1+random.IntN(6), 1+random.IntN(4)
	weights := [][]uint16{{100}, {100, 200}, {50, 100, 400}, {1, 365}, {10, 10, 10, 100}}[random.IntN(5)]
	nodes := make([]directory.Labels, n)
	for i := range nodes {
		nodes[i] = directory.Labels{Operator: fmt.Sprint(random.IntN(operators)), Zone: fmt.Sprint(random.IntN(zones)),
			Weight: weights[random.IntN(len(weights))]}
	}
	return nodes
}

func TestRandomClustersAreSafeAndBalanced(t *testing.T) {
	testenv.Extended(t)
	random := testenv.Rand(t)
	for i := range 40 {
		checkPlacement(t, fmt.Sprint(i), randomLabels(random, 3+random.IntN(30)))
	}
}

func TestLargeClustersAreSafeAndBalanced(t *testing.T) {
	testenv.Extended(t)
	checkPlacement(t, "equal", spell(strings.Repeat("aaaabbcc", 25), ""))
	checkPlacement(t, "random", randomLabels(testenv.Rand(t), 200))
}

func TestOperatorsInAllZonesShareTheData(t *testing.T) {
	testenv.Slow(t)
	for _, zones := range []string{"xxxyyyzzz", "xyzyzxzxy"} {
		for _, copies := range []int{1, 3} {
			nodes := spell(strings.Repeat("abc", 3*copies), strings.Repeat(zones, copies))
			for origin, build := range origins {
				t.Run(fmt.Sprint(zones, copies, origin), func(t *testing.T) {
					w := build(t, nodes, 3)
					w.wantSafe(OperatorDomain)
					w.wantSafe(ZoneDomain)
					w.wantBalanced(nodes, "")
				})
			}
		}
	}
}

func TestOtherNumbersOfReplicasAreSpread(t *testing.T) {
	testenv.Slow(t)
	for _, replicas := range []uint8{2, 4, 5, 7} {
		for _, build := range origins {
			build(t, spell("aaaaaabbbc", ""), replicas).wantSafe(OperatorDomain)
		}
	}
}

func TestLargeDisksRelieveSmallOnes(t *testing.T) {
	for _, zones := range []string{"aaaaaa", "aaabbb", "abcabc"} {
		nodes := spell("", zones)
		w := newFleet(t, nodes[:3], 3, directory.CurrentProtocol)
		for _, l := range nodes[3:] {
			l.Weight = directory.MaxWeight
			w.add(l, l).settle()
		}
		if slices.Max(w.held()[:3]) > 0 {
			t.Errorf("want nothing on the small disks, got%s", w)
		}
	}
}

func TestInventedLabelsAttractNothing(t *testing.T) {
	testenv.Slow(t)
	invented := directory.Labels{Operator: "new", Zone: "new", Weight: directory.MaxWeight}
	for _, of := range []string{"aaaaaaaaa", "aaaaabbbb", "aaaaaabbc"} {
		nodes := spell(of, of)
		w := grownFleet(t, nodes, 3).add(invented, directory.Labels{}).settle()
		if of[8] != 'c' {
			w.wantBalanced(append(nodes, nodes[0]), "")
		} else if w.held()[9] > 0 || w.signs(nodeKey(9).Public()) {
			t.Errorf("an unconfirmed node may complete a majority:%s", w)
		}
		before := w.held()
		if got := w.declare(0, invented).settle().held(); !slices.Equal(got, before) {
			t.Errorf("a confirmed node has declared other labels: got %v, want %v", got, before)
		}
	}
}

func TestUpgradedClusterMovesAtABoundedRate(t *testing.T) {
	testenv.Slow(t)
	nodes := spell(strings.Repeat("aaabbbccc", 4), strings.Repeat("xyz", 12))
	w := upgradedFleet(t, nodes, 3)
	w.wantSafeSwarms(ZoneDomain)
	w.settle().wantSafeSwarms(ZoneDomain) // although no zone is confirmed
	w.watch = func() {
		receivers := 0
		for _, c := range w.layout().sorted {
			receivers += c.coming
			if c.coming > 1 || receivers > 3 {
				t.Fatalf("got %d copies at once and %d to one node, want at most 3 and 1", receivers, c.coming)
			}
		}
		w.wantSafeSwarms(ZoneDomain)
	}
	w.confirmAll(nodes).settle().wantSafe(OperatorDomain)
}

func TestUpgradeSparesASmallDisk(t *testing.T) {
	nodes := spell("aaaaaaaa", "")
	nodes[0].Weight = 10
	upgradedFleet(t, nodes, 3).settle().wantBalanced(nodes, "")
}

func TestLostOperatorGivesNoOtherTheDirectory(t *testing.T) {
	w := grownFleet(t, spell("aaabbc", ""), 3)
	signers := w.Signers().Nodes()
	w.lose(5).settle()
	if got := w.Signers().Nodes(); !slices.Equal(got, signers) || w.held()[5] > 0 {
		t.Errorf("got signers %v, want %v and the replicas restored:%s", got, signers, w)
	}
	w.lose().settle().wantSafe(OperatorDomain)
	w.watch = func() { w.wantSafe(OperatorDomain) }
	w.lose(0, 1, 3).settle()
	if got, want := Without(w.Signers().Nodes(), w.swarms[0].Replicas), 0; len(got) != want {
		t.Errorf("got dead signers %v, want them replaced", got)
	}
}

func TestConfirmationEndsACopyToASmallDisk(t *testing.T) {
	nodes := spell("aaaaa", "")
	w := newFleet(t, nodes[:4], 3, directory.CurrentProtocol).add(nodes[4], directory.Labels{})
	coming := func() int { return w.layout().nodes[idOf(4)].coming }
	before := coming()
	nodes[4].Weight = 1
	w.confirmAll(nodes)
	if after := coming(); before != 1 || after != 0 {
		t.Errorf("got %d copies before and %d after, want 1 and 0", before, after)
	}
}

func TestAnyEventsEndInASafeCluster(t *testing.T) {
	testenv.Extended(t)
	random := testenv.Rand(t)
	for range 30 {
		nodes := randomLabels(random, 4+random.IntN(8))
		w := upgradedFleet(t, nodes, 3)
		for range 20 {
			some, l := random.IntN(len(nodes)), randomLabels(random, 1)[0]
			switch random.IntN(8) {
			case 0:
				nodes = append(nodes, l)
				w.add(l, directory.Labels{})
			case 1:
				w.declare(some, l)
			case 2:
				w.lose(some)
			case 3:
				w.must(w.order(Order{Verb: Drain, Node: idOf(some)}))
			case 4:
				w.confirmAll(nodes[:some+1])
			case 5:
				w.restarts(t)
			case 6:
				w.completeMoves()
			case 7:
				w.settle()
			}
		}
		for i := range nodes {
			w.must(w.order(Order{Verb: Undrain, Node: idOf(i)}))
		}
		w.lose().confirmAll(nodes).settle()
		if allowsSpread(nodes, OperatorDomain) {
			w.wantSafe(OperatorDomain)
		} else if allowsSpread(nodes, ZoneDomain) {
			w.wantSafeZones(nodes)
		}
	}
}
