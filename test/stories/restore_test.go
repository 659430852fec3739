package stories

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/swarmtest"
	"github.com/starling-swarm/starling/internal/testenv"
)

func TestMailArrivesAfterARestore(t *testing.T) {
	testenv.Slow(t)
	for name, running := range map[string]bool{"running": true, "stopped": false} {
		t.Run(name, func(t *testing.T) {
			swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
				w.Honest = false // devices may notice that what was acknowledged is gone
				alice, bob := create(t, w, "alice"), create(t, w, "bob")
				alice.knows(t, bob)
				talk := func(what string, n int) {
					for _, text := range numbered(what, n) {
						alice.stored(t, alice.writes(t, bob.id(), text))
						bob.gets(t, text)
						if !running { // a process for each command, as with sessionctl
							alice.stop()
							alice.reopen(t)
						}
					}
					bob.writes(t, alice.id(), "answer "+what)
					alice.gets(t, "answer "+what)
				}
				restore := w.Backup(t)
				talk("before", 10)
				if !running {
					alice.stop()
					bob.stop()
				}
				time.Sleep(time.Minute)
				restore()
				if !running {
					alice.reopen(t)
					bob.reopen(t)
				}
				talk("after", 15)
			})
		})
	}
}
