package wan

import (
	"context"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
)

// pairs is how many pairs of accounts a scenario samples. Each has its own paths and replicas.
const (
	pairs     = 3
	morePairs = 5 // where one sample in fifty is beyond the target
)

// eachPair calls play with the names of new accounts, n times.
func eachPair(n int, play func(first, second string) error) error {
	for i := range n {
		if err := play("alice-"+strconv.Itoa(i), "bob-"+strconv.Itoa(i)); err != nil {
			return err
		}
	}
	return nil
}

var delivery = Scenario{
	Name: "delivery",
	Rows: []Row{
		{Name: "delivery", What: "delivery between two connected clients", Floor: 10, Wanted: 12},
		{Name: "delivery_p90", What: "the same, 90th percentile", Samples: "delivery", Quantile: 0.9, Floor: 10,
			Wanted: 14},
	},
	Play: func(ctx context.Context, w *World) error {
		return eachPair(pairs, func(first, second string) error {
			a, b, err := w.Connected(ctx, first, second)
			if err != nil {
				return err
			}
			defer a.Stop()
			defer b.Stop()
			for range 10 {
				retry.Sleep(ctx, 300*time.Millisecond)
				took, err := a.Deliver(ctx, b)
				if err != nil {
					return err
				}
				w.RecordTime("delivery", took)
				a, b = b, a
			}
			return nil
		})
	},
}

var commands = Scenario{
	Name: "commands",
	Rows: []Row{
		{Name: "init", What: "init", Floor: 24, Wanted: 70},
		{Name: "send_known", What: "send without a daemon, known contact", Floor: 14, Wanted: 30},
		{Name: "send_new", What: "the same, new contact", Floor: 22, Wanted: 36},
		{Name: "conv_list", What: "conv list without a daemon, nothing waiting", Floor: 12, Wanted: 23},
	},
	Play: func(ctx context.Context, w *World) error {
		return eachPair(morePairs, func(first, second string) error {
			a, b, err := w.Contacts(ctx, first, second)
			if err != nil {
				return err
			}
			// The first list may also have to confirm the mail of several earlier commands.
			for range 2 {
				if err := w.sendAndList(ctx, a, b); err != nil {
					return err
				}
			}
			return nil
		})
	},
}

// sendAndList records the rows send_known and conv_list.
func (w *World) sendAndList(ctx context.Context, a, b *User) error {
	took, err := a.Command(ctx, sending(ctx, b))
	if err != nil {
		return err
	}
	w.RecordTime("send_known", took)
	if _, err := b.Command(ctx, receiving(ctx, 1)); err != nil {
		return err
	}
	took, err = b.Command(ctx, listing(ctx))
	w.RecordTime("conv_list", took)
	return err
}
