package spread

import (
	"math/bits"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestChoiceIsTheCheapestOfAllAllowedGroups(t *testing.T) {
	random := testenv.Rand(t)
	for range 500 {
		nodes := make([]Node, 1+random.IntN(8))
		for i := range nodes {
			nodes[i] = Node{Domain(random.IntN(5)), Domain(random.IntN(4)), random.IntN(20)}
		}
		rule, size := Rule{random.IntN(3), random.IntN(3)}, 1+random.IntN(5)
		const none = 1000
		cost := func(members uint) (sum int) {
			var group []Node
			for i, n := range nodes {
				if members>>i&1 == 1 {
					group = append(group, n)
					sum += n.Cost
				}
			}
			if bits.OnesCount(members) != size || !rule.Allows(group) {
				return none
			}
			return sum
		}
		want := none
		for members := range uint(1) << len(nodes) {
			want = min(want, cost(members))
		}
		var chosen uint
		for _, i := range rule.Choose(size, nodes) {
			chosen |= 1 << i
		}
		if got := cost(chosen); got != want || want == none && chosen != 0 {
			t.Fatalf("%d of %v under %v: got %b at cost %d, want cost %d", size, nodes, rule, chosen, got, want)
		}
	}
}
