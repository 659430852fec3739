package wan

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

var grouping = Scenario{
	Name: "group",
	Rows: []Row{{Name: "group", What: "create a group and send to it", Floor: 36, Wanted: 72}},
	Play: func(ctx context.Context, w *World) error {
		return eachPair(morePairs, func(first, second string) error {
			a, b, err := w.Connected(ctx, first, second)
			if err != nil {
				return err
			}
			defer a.Stop()
			defer b.Stop()
			start := time.Now()
			g, err := a.Service.CreateGroup(ctx,
				sessionapi.GroupCreateRequest{Name: "team", Members: []string{b.ID.String()}})
			if err == nil {
				err = a.Service.Finish(ctx)
			}
			if err != nil {
				return err
			}
			id, err := send(ctx, a.Service, g.Value.ID, "stored")
			if err != nil {
				return err
			}
			at, err := b.Arrived.Await(ctx, id)
			w.RecordTime("group", at.Sub(start))
			return err
		})
	},
}
