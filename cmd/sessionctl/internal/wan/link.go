package wan

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

var linking = Scenario{
	Name: "link",
	Rows: []Row{
		{Name: "link", What: "link a device, and import a short history", Floor: 36, Wanted: 100},
		{Name: "link_joined", What: "the same, until it has joined", Floor: 36},
	},
	Play: func(ctx context.Context, w *World) error {
		return eachPair(linkPairs, func(first, second string) error {
			a, b, err := w.Connected(ctx, first, second)
			if err != nil {
				return err
			}
			defer a.Stop()
			defer b.Stop()
			return link(ctx, w, a, w.Profile(first+"-laptop"))
		})
	},
}

// linkPairs is large because a link takes several circuits, each to a leader or a follower.
const linkPairs = 9

// link runs "device link" on both devices. The time starts when the invitation is entered on the old one.
func link(ctx context.Context, w *World, old, fresh *User) error {
	g, ctx := errgroup.WithContext(ctx)
	entered := make(chan time.Time, 1)
	enter := func(invite string, _ ident.DeviceID) {
		g.Go(func() error {
			retry.Sleep(ctx, 3*time.Second) // a person carries it over
			entered <- time.Now()
			_, err := old.Service.LinkDevice(ctx, sessionapi.DeviceLinkRequest{Invitation: invite})
			return err
		})
	}
	g.Go(func() error {
		c, err := client.Join(ctx, fresh.Config, client.JoinOptions{OnInvite: enter})
		if err != nil {
			return err
		}
		start := <-entered
		w.RecordTime("link_joined", time.Since(start))
		sess, svc := fresh.serve(c)
		svc.AwaitHistory(ctx)
		sess.Close()
		w.RecordTime("link", time.Since(start))
		return nil
	})
	return g.Wait()
}
