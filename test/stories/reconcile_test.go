package stories

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// The devices only ever run one command at a time, and never at the same time.
func TestCommandsWithoutADaemonFillGapsAndBotsSeeThemOnce(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		phone, bob := create(t, w, "alice"), create(t, w, "bob")
		phone.knows(t, bob)
		bob.knows(t, phone)
		laptop := phone.link(t, w, "laptop")
		must(t, "start bot", second(laptop.Consumer("bot").Read(t.Context(), client.Page{})))
		quit(t, laptop)
		bob.writes(t, phone.id(), "missed")
		phone.gets(t, "missed")
		quit(t, phone, bob)

		w.Off(t, 15*24*time.Hour)
		for range 2 {
			for _, d := range []*device{phone, laptop} {
				must(t, "pull", second(d.pull(t)))
				time.Sleep(time.Minute)
			}
		}
		laptop.reopen(t)
		laptop.wantTexts(t, bob.id(), "missed")
		events, err := laptop.Consumer("bot").Read(t.Context(), client.Page{})
		must(t, "read events", err)
		announced := 0
		for _, e := range events {
			if e.Kind == client.EventMessage && e.Message.Text == "missed" {
				announced++
			}
		}
		if announced != 1 {
			t.Errorf("got %d events for the recovered message, want 1", announced)
		}
		if all, err := laptop.Histories(t.Context()); err != nil || len(all) != 1 {
			t.Errorf("got the transfers %+v, %v, want only the history of the link", all, err)
		}
	})
}
