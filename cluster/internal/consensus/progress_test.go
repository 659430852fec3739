package consensus

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestFollowerCatchesUpOnASlowLine(t *testing.T) {
	const rate, entries, size = 2_000_000 / 8, 24, 256 << 10
	for name, snapshot := range map[string]bool{"from the log": false, "from a snapshot": true} {
		t.Run(name, func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				c := startCluster(t, 3, func(cfg *Config) { never(cfg); cfg.RetainBytes = 1 })
				c.propose("first")
				away := others(c, c.leader())[0]
				live := others(c, away)
				away.crash()
				for i := range entries {
					c.propose(string(bigCommand(i, size)), live...)
				}
				if snapshot {
					if err := c.leader(live...).group.TakeSnapshot(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				c.propose("last", live...)
				host := fmt.Sprint(slices.Index(c.members, away))
				c.network.Shape(memnet.Quality{Delay: 20 * time.Millisecond, Rate: rate}, host)
				away.start()
				away.fsm.waitFor(t, "last")
				if _, got := c.network.Host(host).Traffic(); got > entries*size*5/4 {
					t.Errorf("got %d bytes on the line for %d bytes of entries", got, entries*size)
				}
			})
		})
	}
}
