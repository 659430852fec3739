package webui

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestNameCarriesNoMessageIntoAnnouncements(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		c := newSmallClub(t, w)
		must(t, c.alice.sess.Client.Group(c.group(t)).SetInfo(t.Context(), client.GroupInfo{AdminsOnly: new(true)}))
		must(t, c.otherMaria.sess.Client.Rename(t.Context(), "Pay at evil.example"))
		time.Sleep(15 * time.Minute)
		must(t, c.otherMaria.sess.Client.Group(c.group(t)).Leave(t.Context()))
		time.Sleep(time.Minute)

		c.maria.do("open", "peer", c.id)
		c.maria.sees("rows", " left")
		c.maria.seesNo("rows", "evil")
		c.maria.seesNo("list", "evil")
		c.alice.sees("rows", "Pay at evil.example")
		c.alice.seesNo("rows", "changed their name")
	})
}
