package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestStatusTellsSlowNodesFromDeadOnes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		problems := func() string { return fmt.Sprint(c.nodes[0].node.Status(t.Context()).Problems) }
		c.network.Shape(memnet.Quality{Delay: 1500 * time.Millisecond}, "1", "2")
		time.Sleep(30 * time.Second)
		got := problems()
		for _, wrong := range []string{"start ", "--lost", "firewall"} {
			if strings.Contains(got, wrong) || !strings.Contains(got, "overloaded") {
				t.Errorf("with two slow nodes: got %s, want them called overloaded, without %q", got, wrong)
			}
		}
		c.network.Partition("2")
		time.Sleep(20 * time.Second)
		slow, dead := c.nodes[1].cfg.id().Short(), c.nodes[2].cfg.id().Short()
		got = problems()
		if !strings.Contains(got, "start "+dead) || !strings.Contains(got, "remove "+dead+" --lost") ||
			strings.Contains(got, " or "+slow) {
			t.Errorf("got %s, want advice to start or remove only %s", got, dead)
		}
		c.network.Heal()
	})
}
