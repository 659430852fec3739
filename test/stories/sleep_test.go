package stories

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestDeviceWakesFromSleep moves the wall clock of a device that is offline, but not its monotonic clock.
func TestDeviceWakesFromSleep(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		var slept atomic.Int64
		alice := create(t, w, "alice")
		alice.stop()
		alice.cfg.Clock = func() time.Time { return time.Now().Add(time.Duration(slept.Load())) }
		alice.reopen(t)
		sent, err := alice.Send(patient(t), alice.id(), client.Outgoing{Text: "expires",
			Expire: &client.Timer{After: time.Hour}})
		must(t, "send", err)
		alice.stored(t, sent)
		time.Sleep(10 * time.Second)

		w.Net.Partition("alice")
		slept.Store(int64(8 * time.Hour))
		if got := alice.writes(t, alice.id(), "awake").QueuedAt; alice.cfg.Clock().Sub(got).Abs() > time.Second {
			t.Errorf("a new message is dated %v, want %v", got, alice.cfg.Clock())
		}
		time.Sleep(61 * time.Second)
		if got := alice.texts(t, alice.id().String()); !slices.Equal(got, []string{"awake"}) {
			t.Errorf("got messages %q, want the expired one gone", got)
		}
		if got := alice.Net().ClockSkew; got != 0 {
			t.Errorf("got a clock skew of %v, want none", got)
		}
	})
}
