package cluster

import (
	"context"

	"github.com/starling-swarm/starling/cluster/internal/swarm"
)

// followWindow is the leader's flow control of a subscription that a follower relays.
type followWindow struct {
	credit chan uint32 // from the follower
	ahead  uint32      // envelopes sent and not credited
	wide   bool        // the follower has offered swarm.WideWindow
}

// acquire waits until an envelope with a body of size bytes may be sent.
func (w *followWindow) acquire(ctx context.Context, size int) error {
	for len(w.credit) > 0 || w.full(size) {
		select {
		case c := <-w.credit:
			w.wide = w.wide || c == swarm.WideCredit
			w.ahead -= min(c, w.ahead)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	w.ahead++
	return nil
}

func (w *followWindow) full(size int) bool {
	if w.wide && size <= swarm.SmallBody {
		return w.ahead >= swarm.WideWindow
	}
	return w.ahead >= swarm.Window
}
