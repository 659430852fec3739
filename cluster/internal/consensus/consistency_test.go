package consensus

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// Digest makes the state machine of tests an Adder.
func (f *listFSM) Digest() ([32]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return sha256.Sum256(fmt.Append(nil, f.state.Commands)), nil
}

func TestReplicasAddUpTheSameState(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) { cfg.CheckInterval = time.Nanosecond })
		c.propose("a")
		c.converge("a")
		odd := c.members[2]
		odd.fsm.mu.Lock()
		odd.fsm.state.Commands[0] = "b" // as a bug or bad memory may
		odd.fsm.mu.Unlock()
		var next []<-chan struct{}
		for _, m := range c.members {
			_, summed := m.group.State()
			next = append(next, summed)
		}
		if err := c.leader().group.CheckConsistency(t.Context()); err != nil {
			t.Fatal(err)
		}
		var sums []Sum
		for i, m := range c.members {
			<-next[i]
			sum, _ := m.group.State()
			sums = append(sums, sum)
		}
		for i, own := range sums {
			others := slices.Delete(slices.Clone(sums), i, i+1)
			if got, want := Diverged(own, others, 3), i == 2; got != want {
				t.Errorf("replica %d: odd is %v, want %v: %v", i, got, want, sums)
			}
		}
	})
}
