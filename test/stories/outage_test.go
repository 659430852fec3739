package stories

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestDowntimeOfTheClusterIsNoSilenceOfADevice(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		phone := create(t, w, "phone")
		laptop := phone.link(t, w, "laptop")
		time.Sleep(time.Minute)
		before := phone.Account().Generation
		phone.stop()
		laptop.stop()

		w.Off(t, 100*24*time.Hour)
		phone.reopen(t)
		time.Sleep(6 * time.Minute)
		if phone.Account().Generation == before {
			t.Fatal("the phone has not begun the generation that was due")
		}
		laptop.reopen(t)
		must(t, "sync the laptop", laptop.SyncToHeads(patient(t)))
		phone.writes(t, phone.id(), "still two devices")
		laptop.gets(t, "still two devices")
	})
}
