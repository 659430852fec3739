package swarmtest_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// named is a silent test with another name.
type named struct {
	testing.TB
	name string
}

func (n named) Name() string      { return n.name }
func (named) Logf(string, ...any) {}

func TestSeedPicksTheTestsOfClientsThatGetFiveNodes(t *testing.T) {
	const tests = 800
	sample := func(seed, long string) map[int]bool {
		t.Setenv("STARLING_SEED", seed)
		t.Setenv("STARLING_LONG", long)
		picked := map[int]bool{}
		for i := range tests {
			switch nodes := swarmtest.ForClients(named{t, fmt.Sprint("Test", i)}).Nodes; nodes {
			case 1:
			case 5:
				picked[i] = true
			default:
				t.Fatalf("got %d nodes, want 1 or 5", nodes)
			}
		}
		return picked
	}
	first := sample("1", "")
	if got := len(first); got < 70 || got > 130 {
		t.Errorf("got %d of %d tests on five nodes, want about an eighth", got, tests)
	}
	if got := len(sample("1", "1")); got < 350 || got > 450 {
		t.Errorf("in a long run: got %d of %d tests on five nodes, want about half", got, tests)
	}
	if !maps.Equal(first, sample("1", "")) {
		t.Error("one seed picks two samples")
	}
	if maps.Equal(first, sample("2", "")) {
		t.Error("two seeds pick the same sample")
	}
}
