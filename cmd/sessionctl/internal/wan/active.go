package wan

import (
	"context"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
)

// circuitMiB is the memory of a circuit at its client and all hops; see BenchmarkPush in client/internal/circuit.
const circuitMiB = 131.0 / 1024

// active counts the circuits of a device that exchanges a text with another contact every minute.
var active = Scenario{
	Name: "active",
	Rows: []Row{{Name: "active", What: "memory of an active device's circuits", Unit: "MiB", Wanted: 0.55}},
	Play: func(ctx context.Context, w *World) error {
		const contacts = 4
		users := make([]*User, 1+contacts)
		if err := together(len(users), func(i int) (err error) {
			if users[i], err = w.Init(ctx, "user-"+strconv.Itoa(i)); err != nil {
				return err
			}
			return users[i].Start(ctx)
		}); err != nil {
			return err
		}
		u := users[0]
		if err := together(contacts, func(i int) error { return befriend(ctx, u, users[1+i]) }); err != nil {
			return err
		}
		for _, contact := range users[1:] {
			if _, err := contact.Deliver(ctx, u); err != nil {
				return err
			}
			if _, err := u.Deliver(ctx, contact); err != nil {
				return err
			}
			for range 6 {
				retry.Sleep(ctx, 10*time.Second)
				w.Record("active", float64(len(u.Client.Net().Circuits))*circuitMiB)
			}
		}
		return nil
	},
}
