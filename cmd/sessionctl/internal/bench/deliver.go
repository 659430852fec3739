package bench

import (
	"context"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/testuser"
)

// warmUp messages go first and do not count: they build circuits and fetch keys.
const warmUp = 20

// Deliver sends n texts of size bytes, one after the other, from one new account to its contact, and measures the
// time from Send to the recipient's event.
func (r *Run) Deliver(ctx context.Context, n, size int) (doc sessionapi.BenchDeliver, err error) {
	var used traffic
	from, to, leave, err := r.pair(ctx, used.watch(r.config("sender")))
	if err != nil {
		return doc, err
	}
	defer leave()
	stop := r.Waiting("sending")
	defer stop()
	text := strings.Repeat("x", size)
	var times []time.Duration
	var sent, received int64 // before the first message that counts
	for i := range warmUp + n {
		if i == warmUp {
			sent, received = used.sent.Load(), used.received.Load()
		}
		took, err := deliver(ctx, from, to, text)
		if err != nil {
			return doc, err
		}
		if i >= warmUp {
			times = append(times, took)
		}
	}
	d := spread(times)
	return sessionapi.BenchDeliver{
		Cluster: r.Where, N: n, Size: size, Hops: hops,
		P50: ms(d.p50), P90: ms(d.p90), P99: ms(d.p99), Max: ms(d.max), Mean: ms(d.mean),
		Sent: int(used.sent.Load()-sent) / n, Received: int(used.received.Load()-received) / n,
	}, nil
}

// deliver sends a text and returns how long it took until the recipient's event.
func deliver(ctx context.Context, from, to *testuser.User, text string) (time.Duration, error) {
	began := time.Now()
	sent, err := from.Send(ctx, to.Account().ID, client.Outgoing{Text: text})
	if err != nil {
		return 0, err
	}
	got, err := to.Arrived.Await(ctx, sent.ID)
	return got.Sub(began), err
}

// pair creates a sender and a recipient who are contacts, so that the sender needs no stamps.
func (r *Run) pair(ctx context.Context,
	sender client.Config) (from, to *testuser.User, leave func(), err error) {
	if from, _, err = testuser.New(ctx, "sender", "Sender", sender); err != nil {
		return nil, nil, nil, err
	}
	if to, _, err = testuser.New(ctx, "recipient", "Recipient", r.config("recipient")); err != nil {
		from.Leave()
		return nil, nil, nil, err
	}
	leave = func() {
		to.Leave()
		from.Leave()
	}
	if err := introduce(ctx, from, to); err != nil {
		leave()
		return nil, nil, nil, err
	}
	return from, to, leave, nil
}

// introduce has two accounts write to each other, which makes them contacts and exchanges their access keys.
func introduce(ctx context.Context, a, b *testuser.User) error {
	if _, err := deliver(ctx, a, b, "hello"); err != nil {
		return err
	}
	_, err := deliver(ctx, b, a, "hello")
	return err
}
