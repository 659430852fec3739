package webui

import (
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

func TestFocusAloneDoesNotSuppressNotifications(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := friends(t, w)
		for _, attended := range []string{"1", ""} {
			alice.do("presence", "focused", "1", "notify", "1", "attended", attended)
			bob.do("send", "peer", alice.id(), "text", "attended="+attended+".")
			alice.sees("rows", "attended="+attended+".")
			if got := strings.Contains(alice.take("notify"), "New message"); got != (attended == "") {
				t.Errorf("attended %q: got a notification: %t", attended, got)
			}
		}
	})
}
