package webui

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestBannerLastsWhileTheMailboxIsUnavailable(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		const banner = "Your mailbox is unavailable because"
		alice := newBrowser(t, w, "Alice")
		var stopped int
		for _, r := range alice.sess.Client.Net().Mailbox.Replicas[:2] {
			stopped = slices.IndexFunc(w.Nodes(), func(n node.EmbeddedNode) bool { return n.ID == r.ID })
			w.Crash(t, stopped)
		}
		time.Sleep(30 * time.Second)
		alice.sees("banners", banner)
		w.Restart(t, stopped)
		time.Sleep(30 * time.Second)
		if got := alice.html("banners"); strings.Contains(got, banner) {
			t.Errorf("with a majority again: got %s, want no banner of an outage", got)
		}
	})
}
