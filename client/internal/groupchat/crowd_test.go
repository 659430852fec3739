package groupchat

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestDeviceInMoreGroupsThanItCanFollow gets the messages of all its groups, although it follows two at once,
// and its changes go into the log of each.
func TestDeviceInMoreGroupsThanItCanFollow(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		cfg := configure(t, m)
		cfg.pace.MaxSubscriptions, cfg.pace.Quiet = 2, 50*time.Millisecond
		alice := createWith(t, cfg)
		bob := create(t, m)
		approve(t, alice, bob)
		var ids []ident.GroupID
		for i := range 5 {
			g := alice.group(t, fmt.Sprint("group ", i))
			alice.add(t, g.ID, bob)
			ids = append(ids, g.ID)
		}
		for _, id := range ids {
			bob.in(t, id, "both are in", members(2))
		}
		for round := range 2 {
			for i, id := range ids {
				bob.say(t, id, fmt.Sprint("round ", round, " in ", i))
			}
			for i, id := range ids {
				text := fmt.Sprint("round ", round, " in ", i)
				alice.until(t, text, func() bool { return slices.Contains(alice.said(t, id), text) })
			}
		}
		for i, id := range ids {
			name := fmt.Sprint("renamed ", i)
			ok(t, "rename", alice.SetInfo(patient(t), id, Info{Name: &name}))
			bob.in(t, id, name, func(g View) bool { return g.Name == name })
		}
	})
}
