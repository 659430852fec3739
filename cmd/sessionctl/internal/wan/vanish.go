package wan

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/scenario"
	"github.com/starling-swarm/starling/internal/retry"
)

// vanishing cuts off the leader of the recipient's swarm, so that its connections stay open and silent. A sender
// whose guard is that node takes longer, because it must rule out an outage of its own before it changes guards.
var vanishing = Scenario{
	Name: "vanish",
	Rows: []Row{{Name: "vanish", What: "sending again after the leader's host vanishes", Wanted: 125}},
	Play: func(ctx context.Context, w *World) error {
		for i, rounds := 0, 0; rounds < morePairs; i++ {
			a, b, err := w.Connected(ctx, "alice-"+strconv.Itoa(i), "bob-"+strconv.Itoa(i))
			if err != nil {
				return err
			}
			leader, err := scenario.LeaderOf(ctx, w.Cluster, b.ID)
			if err == nil && !a.hasGuard(w.Cluster.Nodes()[leader].ID) {
				err = vanish(ctx, w, a, b, leader)
				rounds++
			}
			a.Stop()
			b.Stop()
			if err != nil {
				return err
			}
		}
		return nil
	},
}

func (u *User) hasGuard(node ident.NodeID) bool {
	return slices.ContainsFunc(u.Client.Net().Circuits, func(c client.Circuit) bool { return c.Path[0] == node })
}

// vanish cuts off a node, and records the longest delivery among the messages of the next three seconds.
func vanish(ctx context.Context, w *World, a, b *User, node int) error {
	w.Net.Partition(NodeHost(node))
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
	w.Net.Heal()
	retry.Sleep(ctx, 5*time.Second) // the node reconnects
	return w.Cluster.WaitReady(ctx)
}
