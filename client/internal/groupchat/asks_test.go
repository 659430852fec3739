package groupchat

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
)

// TestRequestWithoutAPushIsFound keeps a request to join from the only admin's device.
func TestRequestWithoutAPushIsFound(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		l := &liar{}
		cfg := configure(t, m)
		cfg.wrap = func(inner core.Network) core.Network {
			l.Network = inner
			return l
		}
		alice, carol := createWith(t, cfg), create(t, m)
		g := alice.group(t, "Friends")
		link, err := alice.MakeLink(patient(t), g.ID, time.Now().Add(24*time.Hour), 1, 0)
		ok(t, "make link", err)
		mailbox, err := account.GroupMailboxOf(g.ID, m.ClusterFile().ID)
		ok(t, "find mailbox", err)
		l.tell(mailbox, without(envelope.GroupAsk), honest)
		carol.join(t, link)
		time.Sleep(2 * time.Hour)
		carol.in(t, g.ID, "she is in", status(Joined))
	})
}
