package wan

import (
	"context"
	"time"
)

const backlogSize = 1_000

var backlog = Scenario{
	Name: "backlog",
	Rows: []Row{
		{Name: "receive_1000", What: "receive 1,000 waiting messages", Floor: 12, Wanted: 68},
		{Name: "send_1000", What: "send 1,000 queued messages", Floor: 10, Wanted: 72},
	},
	Play: func(ctx context.Context, w *World) error {
		a, b, err := w.Contacts(ctx, "writer", "reader")
		if err != nil {
			return err
		}
		if err := a.Start(ctx); err != nil {
			return err
		}
		if _, err := send(ctx, a.Service, b.ID, "stored"); err != nil {
			return err
		}
		start := time.Now()
		for range backlogSize - 2 {
			if _, err := send(ctx, a.Service, b.ID, "queued"); err != nil {
				return err
			}
		}
		if _, err := send(ctx, a.Service, b.ID, "stored"); err != nil {
			return err
		}
		w.RecordTime("send_1000", time.Since(start))
		a.Stop()
		took, err := b.Command(ctx, receiving(ctx, backlogSize))
		w.RecordTime("receive_1000", took)
		return err
	},
}
