package stories

import (
	"fmt"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/lab/scenario"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// Two people talk while clocks of nodes are wrong, and once they are right, with nothing started again.
func TestPeopleTalkWhileClocksOfNodesAreWrong(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		w.Off(t, 12*time.Hour) // two hours before midnight there were no accounts, nor their keys
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		all := []int{0, 1, 2, 3, 4}
		for i, wrong := range []struct {
			nodes []int // none: the one that leads bob's swarm
			ahead time.Duration
		}{
			{nil, time.Minute}, {nil, 2 * time.Hour}, {nil, -365 * 24 * time.Hour},
			{all[:3], -2 * time.Hour}, {all, 2 * time.Hour}, {all, 48 * time.Hour}, {all, -48 * time.Hour},
		} {
			nodes := wrong.nodes
			if nodes == nil {
				leader, err := scenario.LeaderOf(patient(t), w.Embedded, bob.id())
				must(t, "find the leader", err)
				nodes = []int{leader}
			}
			for _, n := range nodes {
				w.SetClock(n, wrong.ahead)
			}
			time.Sleep(20 * time.Second)
			meanwhile := fmt.Sprintf("nodes %d are %s ahead", nodes, wrong.ahead)
			alice.writes(t, bob.id(), meanwhile)
			refused := wrong.ahead.Abs() > 24*time.Hour && len(nodes) > 1 // by the clients, which cannot know who is wrong
			if !refused {
				bob.gets(t, meanwhile)
			}
			for _, n := range nodes {
				w.SetClock(n, 0)
			}
			began := time.Now()
			if refused {
				bob.gets(t, meanwhile)
			}
			after := fmt.Sprintf("%d: all clocks are right again", i)
			alice.writes(t, bob.id(), after)
			bob.gets(t, after)
			if took := time.Since(began); took > time.Minute {
				t.Errorf("%s, then right again: a message came after %s, want it at once", meanwhile, took)
			}
		}
	})
}
