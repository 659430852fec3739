package wan

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// outage cuts clients off for a minute, and then changes their addresses.
var outage = Scenario{
	Name: "outage",
	Rows: []Row{
		{Name: "outage", What: "receiving again after a 60 s outage", Floor: 12, Wanted: 75},
		{Name: "moved", What: "receiving again after the client's address changed", Floor: 12, Wanted: 75},
		{Name: "guard_kept", What: "clients that keep their guard through both", Quantile: 0.01, Unit: "%",
			Wanted: 100, AtLeast: true},
	},
	Play: func(ctx context.Context, w *World) error {
		return together(pairs, func(i int) error {
			a, b, err := w.Connected(ctx, "alice-"+strconv.Itoa(i), "bob-"+strconv.Itoa(i))
			if err != nil {
				return err
			}
			before := b.guard()
			retry.Sleep(ctx, time.Duration(i)*3300*time.Millisecond) // each at another point between keepalives
			heal := w.Net.Partition(b.Name)
			id, err := send(ctx, a.Service, b.ID, "queued")
			retry.Sleep(ctx, time.Minute)
			heal()
			if err != nil {
				return err
			}
			start := time.Now()
			at, err := b.Arrived.Await(ctx, id)
			if err != nil {
				return err
			}
			w.RecordTime("outage", at.Sub(start))
			kept := b.guard() == before

			retry.Sleep(ctx, 8*time.Second+time.Duration(i)*1700*time.Millisecond)
			w.Net.Move(b.Name)
			took, err := a.Deliver(ctx, b)
			w.RecordTime("moved", took)
			if kept && b.guard() == before {
				w.Record("guard_kept", 100)
			} else {
				w.Record("guard_kept", 0)
			}
			return err
		})
	},
}

// together calls play with the numbers below n, concurrently.
func together(n int, play func(i int) error) (err error) {
	results := make(chan error)
	for i := range n {
		go func() { results <- play(i) }()
	}
	for range n {
		err = errors.Join(err, <-results)
	}
	return err
}

// guard returns the first hop of the circuit on which the daemon receives.
func (u *User) guard() (id ident.NodeID) {
	for _, c := range u.Client.Net().Circuits {
		if c.Purpose == "inbox" {
			id = c.Path[0]
		}
	}
	return id
}
