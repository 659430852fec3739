package client_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// heldChecks is a network on which restore checks fail or wait while it is active.
type heldChecks struct {
	client.Network
	fail   bool
	active *atomic.Bool
}

func (n heldChecks) Do(ctx context.Context, purpose string, m ident.MailboxID, request []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	for isRestoreCheck(request) && n.active.Load() && ctx.Err() == nil {
		if n.fail {
			return nil, ident.Path{}, fault.New(fault.Unavailable, "build circuit", "circuit ended")
		}
		retry.Sleep(ctx, time.Second)
	}
	return n.Network.Do(ctx, purpose, m, request, sign)
}

func TestRestoreIsNoticedOnAnUnsteadyConnection(t *testing.T) {
	testenv.Extended(t)
	for name, c := range map[string]struct {
		fail     bool
		restarts int // before the backup
	}{
		"during a check":         {},
		"after many connections": {fail: true, restarts: 6},
	} {
		t.Run(name, func(t *testing.T) {
			swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
				alice, _ := create(t, w, "Alice")
				bob, _ := create(t, w, "Bob")
				approve(t, alice, bob)
				id := alice.group(t, "walkers").ID
				alice.let(t, id, bob)
				bob.stop()
				var active atomic.Bool
				alice.cfg.SetNetwork(func(inner client.Network) client.Network {
					return heldChecks{inner, c.fail, &active}
				})
				alice = alice.reopen(t)
				time.Sleep(time.Minute)

				active.Store(true)
				for range c.restarts {
					w.Off(t, time.Second)
					time.Sleep(10 * time.Second)
					alice.say(t, id, "each connection has its own fencing token")
				}
				time.Sleep(time.Minute)
				restore := w.Backup(t)
				time.Sleep(10 * time.Second)
				must(t, alice.Group(id).SetRole(patient(t), bob.id(), client.RoleAdmin))
				time.Sleep(time.Second)
				restore()
				time.Sleep(15 * time.Second)
				active.Store(false)
				time.Sleep(time.Minute)

				bob = bob.reopen(t)
				bob.in(t, id, "the lost change is back", func(g client.Group) bool { return g.Role == client.RoleAdmin })
			})
		})
	}
}
