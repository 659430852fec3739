package wan

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/scenario"
)

// vanishing cuts off the leader of the recipient's swarm, so that its connections stay open and silent. It
// records the longest delivery among the messages of the next three seconds.
var vanishing = Scenario{
	Name: "vanish",
	Rows: []Row{{Name: "vanish", What: "sending again after the leader's host vanishes", Wanted: 125}},
	Play: func(ctx context.Context, w *World) error {
		a, b, err := w.Connected(ctx, "alice", "bob")
		if err != nil {
			return err
		}
		leader, err := scenario.LeaderOf(ctx, w.Cluster, b.ID)
		if err != nil {
			return err
		}
		for range 6 {
			if _, err := a.Deliver(ctx, b); err != nil {
				return err
			}
		}
		w.Net.Partition(NodeHost(leader))
		sent := map[ident.MessageID]time.Time{}
		for range 12 {
			start := time.Now()
			id, err := send(ctx, a.Service, b.ID, "queued")
			if err != nil {
				return err
			}
			sent[id] = start
			retry.Sleep(ctx, 250*time.Millisecond)
		}
		var longest time.Duration
		for id, start := range sent {
			at, err := b.Arrived.Await(ctx, id)
			if err != nil {
				return err
			}
			longest = max(longest, at.Sub(start))
		}
		w.RecordTime("vanish", longest)
		return nil
	},
}
