package client_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// slowCircuits is a network that takes delay to build the circuit of a subscription, and as long to push a blob.
type slowCircuits struct {
	client.Network
	delay  time.Duration
	pushed *atomic.Int32 // blobs that arrived before their subscription was canceled
}

func (n slowCircuits) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign client.SignFunc,
	handle func(envelope.Envelope) error) error {
	retry.Sleep(ctx, n.delay)
	return n.Network.Subscribe(ctx, m, build, sign, func(e envelope.Envelope) error {
		if e.Namespace == envelope.Blobs {
			retry.Sleep(ctx, n.delay)
			if err := ctx.Err(); err != nil {
				return err
			}
			n.pushed.Add(1)
		}
		return handle(e)
	})
}

// Canceling the subscription would make the chunks in flight cross the line twice.
func TestHistoryWaitsForPushesOnASlowCircuit(t *testing.T) {
	for _, c := range []struct {
		name  string
		delay time.Duration
		sends bool // the receiver sends a history of its own while the chunk is in flight
	}{
		{"3s", 3 * time.Second, false},
		{"8s", 8 * time.Second, false},
		{"beside another transfer", 8 * time.Second, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, cluster mailboxes) {
				alice, words := create(t, cluster, "Alice")
				alice.send(t, alice.id(), "note")
				phone := link(t, cluster, alice, words, "phone")
				time.Sleep(10 * time.Minute) // the first history and any repairs have arrived
				phone.stop()
				must(t, alice.Device(phone.Account().Device).SendHistory(patient(t)))
				must(t, alice.WaitHistoriesSent(patient(t)))

				var pushed atomic.Int32
				phone.cfg.SetNetwork(func(n client.Network) client.Network { return slowCircuits{n, c.delay, &pushed} })
				phone = start(t, phone.cfg)
				if c.sends {
					time.Sleep(c.delay * 3 / 2)
					must(t, phone.Device(alice.Account().Device).SendHistory(patient(t)))
					time.Sleep(c.delay)
				}
				phone.whole(t)
				if pushed.Load() == 0 {
					t.Error("the subscription was canceled before its first chunk arrived")
				}
			})
		})
	}
}
