package wan

import (
	"context"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
)

const (
	crowd = 20
	// settle is how long a client has to finish what it began: it confirms a message after 30 s.
	settle = 45 * time.Second
	// idleFor is how long the traffic is counted. The first minutes are the busiest.
	idleFor = 3 * time.Minute
)

// idling counts the traffic of two daemons that have nothing to do, with the headers of TCP/IP.
var idling = Scenario{
	Name: "idle",
	Rows: []Row{
		{Name: "idle", What: "traffic of an idle client", Unit: "MB/h", Wanted: 0.5},
		{Name: "idle_contacts", What: "the same after writing to 20 contacts", Unit: "MB/h", Wanted: 3},
	},
	Play: func(ctx context.Context, w *World) error {
		users := make([]*User, 2+crowd)
		if err := together(len(users), func(i int) (err error) {
			users[i], err = w.Init(ctx, "user-"+strconv.Itoa(i))
			return err
		}); err != nil {
			return err
		}
		return together(2, func(i int) error {
			u, row := users[i], "idle"
			if err := u.Start(ctx); err != nil {
				return err
			}
			if i == 1 {
				row = "idle_contacts"
				for _, to := range users[2:] {
					if _, err := send(ctx, u.Service, to.ID, "stored"); err != nil {
						return err
					}
				}
			}
			retry.Sleep(ctx, settle)
			host := w.Net.Host(u.Name)
			before := host.WireBytes()
			err := retry.Sleep(ctx, idleFor)
			w.Record(row, float64(host.WireBytes()-before)/1e6/idleFor.Hours())
			return err
		})
	},
}
