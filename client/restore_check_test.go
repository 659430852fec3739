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
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// stopping is a cluster that ends its subscriptions before it stops answering requests.
type stopping struct {
	client.Network
	stopped context.Context
	back    atomic.Bool
}

func (n *stopping) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign client.SignFunc,
	handle func(envelope.Envelope) error) error {
	if n.back.Load() {
		return n.Network.Subscribe(ctx, m, build, sign, handle)
	}
	if n.stopped.Err() == nil {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(n.stopped, cancel)()
		_ = n.Network.Subscribe(ctx, m, build, sign, handle) // it ends only with ctx
	}
	return fault.New(fault.Unavailable, "subscribe", "the node is stopping")
}

func TestCheckBetweenTwoConnectionsHidesNoRestore(t *testing.T) {
	testenv.Slow(t)
	onOneNode(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := createIn(t, w, "alice"), createIn(t, w, "bob")
		time.Sleep(time.Minute)
		restore := w.Backup(t)
		stopped, stop := context.WithCancel(t.Context())
		n := &stopping{stopped: stopped}
		bob.cfg.SetNetwork(func(inner client.Network) client.Network {
			n.Network = inner
			return n
		})
		bob = bob.reopen(t)
		alice.send(t, bob.id(), "after the backup")
		bob.message(t, "after the backup")
		alice.stop()
		time.Sleep(time.Minute)

		stop()
		time.Sleep(time.Second)
		must(t, bob.CheckRestore(patient(t)))
		restore()
		n.back.Store(true)
		bob.next(t, "the notice of the restore", func(e client.Event) bool {
			r := fault.ReasonOf(e.Cause)
			return r != nil && r.ID == reason.ClusterRestored
		})
	})
}
