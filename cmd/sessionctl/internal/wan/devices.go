package wan

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
)

var devices = Scenario{
	Name: "devices",
	Rows: []Row{
		{Name: "second_device", What: "a sent message, until the account's second device shows it", Floor: 10,
			Wanted: 16},
		{Name: "second_device_next", What: "the same for a message that follows at once", Floor: 10, Wanted: 16},
		{Name: "receive", What: "receive without a daemon, one message waiting, until it exits", Floor: 12, Wanted: 30},
	},
	Play: func(ctx context.Context, w *World) error {
		return eachPair(pairs, func(first, second string) error {
			a, b, err := w.Connected(ctx, first, second)
			if err != nil {
				return err
			}
			defer a.Stop()
			b.Stop()
			laptop := w.Profile(first + "-laptop")
			if err := link(ctx, w, a, laptop); err != nil {
				return err
			}
			if err := laptop.Start(ctx); err != nil {
				return err
			}
			defer laptop.Stop()
			// This also takes the message that Connected has sent, and fetches the keys that the link has changed.
			if _, err := send(ctx, a.Service, b.ID, "stored"); err != nil {
				return err
			}
			if _, err := b.Command(ctx, receiving(ctx, 2)); err != nil {
				return err
			}
			for range 3 {
				retry.Sleep(ctx, 2*time.Second)
				if err := sendAndReceive(ctx, w, a, laptop, b); err != nil {
					return err
				}
			}
			for range 3 {
				retry.Sleep(ctx, 2*time.Second)
				for _, row := range []string{"second_device", "second_device_next"} {
					if err := sendAndShow(ctx, w, row, a, laptop, b); err != nil {
						return err
					}
				}
			}
			return nil
		})
	},
}

// sendAndShow sends a text from a daemon, and records in a row when the account's other device shows it.
func sendAndShow(ctx context.Context, w *World, row string, from, sibling, to *User) error {
	start := time.Now()
	id, err := send(ctx, from.Service, to.ID, "stored")
	if err != nil {
		return err
	}
	shown, err := sibling.Arrived.Await(ctx, id)
	if err != nil {
		return err
	}
	w.RecordTime(row, shown.Sub(start))
	return nil
}

// sendAndReceive is sendAndShow, followed by "receive" as the text's recipient.
func sendAndReceive(ctx context.Context, w *World, from, sibling, to *User) error {
	if err := sendAndShow(ctx, w, "second_device", from, sibling, to); err != nil {
		return err
	}
	start := time.Now()
	_, err := to.Command(ctx, receiving(ctx, 1))
	w.RecordTime("receive", time.Since(start))
	return err
}
