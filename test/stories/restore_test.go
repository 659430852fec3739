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
	for name, c := range map[string]struct {
		commands bool // each message is sent by a new process, as with sessionctl
		days     int  // that the copy is old, with a new directory on each
	}{"running": {}, "commands": {commands: true}, "old copy": {days: 3}} {
		t.Run(name, func(t *testing.T) {
			swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
				w.Honest = false // devices may notice that what was acknowledged is gone
				alice, bob := create(t, w, "alice"), create(t, w, "bob")
				alice.knows(t, bob)
				talk := func(what string, n int) {
					for _, text := range numbered(what, n) {
						alice.stored(t, alice.writes(t, bob.id(), text))
						bob.gets(t, text)
						if c.commands {
							alice.stop()
							alice.reopen(t)
						}
					}
					bob.writes(t, alice.id(), "answer "+what)
					alice.gets(t, "answer "+what)
				}
				restore := w.Backup(t)
				for range c.days {
					alice.stop()
					bob.stop()
					w.Off(t, 24*time.Hour)
					alice.reopen(t)
					bob.reopen(t)
					time.Sleep(time.Minute)
				}
				talk("before", 10)
				time.Sleep(time.Minute)
				restore()
				talk("after", 15)
			})
		})
	}
}
