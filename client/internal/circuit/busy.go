package circuit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// Silence looks the same whether a node is dead or its queues are long, and replacing circuits lengthens the queues. So a
// client that waits asks its guard, which hears from all its neighbours. While that says that the cluster is busy, timeouts
// are longer and nothing is hedged. Relays still report a dead neighbour at once.
const (
	busyDelay = 30 * time.Second // added to timeouts
	busyLasts = 15 * time.Second // for which the guard's word counts; longer than a wait for the budget
	askEvery  = 2 * time.Second
	// maxExcused limits the time for which a guard that delivers no responses can extend timeouts by reporting load.
	maxExcused = 3 * time.Minute
)

// busyState is the guards' word on the cluster's load.
type busyState struct {
	mu       sync.Mutex
	said     time.Time // when a guard last said that the cluster is busy
	believed time.Time // the same for guards that have not reached maxExcused
	asked    time.Time // see askBusy
	asking   bool
	// excused holds each guard's busy time since it last carried an answer, also in earlier runs.
	excused map[ident.NodeID]time.Duration
}

// holds reports whether the cluster counts as busy.
func (b *busyState) holds() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Since(b.said) < busyLasts
}

// noteBusy applies a guard's word that the cluster is busy, and reports whether that still excuses the guard.
func (n *Network) noteBusy(guard ident.NodeID) (excuses bool) {
	b := &n.busy
	b.mu.Lock()
	since := time.Since(b.said)
	if since < busyDelay {
		if b.excused == nil {
			b.excused = map[ident.NodeID]time.Duration{}
		}
		b.excused[guard] += since
	}
	b.said = time.Now()
	if excuses = b.excused[guard] < maxExcused; excuses {
		b.believed = b.said
	}
	b.mu.Unlock()
	n.activity.note()
	if since >= busyLasts && n.cfg.OnBusy != nil {
		n.cfg.OnBusy()
	}
	return excuses
}

// explain returns the cause to report for a request that has failed with err until its context ended.
func (n *Network) explain(err error) error {
	if n.busy.holds() && !errors.Is(err, fault.ErrBusy) {
		return fmt.Errorf("%w: %w", fault.ErrBusy, err)
	}
	return err
}

func (b *busyState) served(guard ident.NodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.excused, guard)
}

// queueDelay returns how long a cell may queue on the client's line and at the nodes.
func (n *Network) queueDelay() time.Duration { return n.line.delay() + n.nodeDelay() }

// nodeDelay returns how long a cell may queue at the nodes.
func (n *Network) nodeDelay() time.Duration {
	n.busy.mu.Lock()
	defer n.busy.mu.Unlock()
	if time.Since(n.busy.believed) < busyLasts {
		return busyDelay
	}
	return 0
}

// guardDelay is like queueDelay for an answer of the guard itself.
func (n *Network) guardDelay() time.Duration { return n.line.delay() + n.nodeDelay()/6 }

// ping returns once the guard has answered on conn, and notes its word on the load.
func (n *Network) ping(ctx context.Context, g *guard, conn *rpc.Conn) error {
	busy, err := conn.AskBusy(ctx)
	if busy {
		n.noteBusy(g.id)
	}
	return err
}

// askBusy pings p's guard in the background, unless that was done recently. It costs a fiftieth of a PING cell's journey.
func (n *Network) askBusy(p *plan) {
	b := &n.busy
	b.mu.Lock()
	due := !b.asking && (time.Since(b.asked) >= askEvery || time.Since(b.said) >= busyLasts && time.Since(b.asked) >= probeAfter/2)
	if due && p.main != nil {
		b.asked, b.asking = time.Now(), true
	}
	b.mu.Unlock()
	if !due || p.main == nil {
		return
	}
	n.spawn(func() {
		ctx, cancel := context.WithTimeout(n.ctx, busyLasts)
		defer cancel()
		if b.holds() { // the caller's timeouts are too long to find a dead guard
			n.responds(ctx, p.guard, p.main)
		} else {
			_ = n.ping(ctx, p.guard, p.main)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.asking = false
	})
}

// saveExcused lets a guard's excuses add up over the runs of short-lived programs.
func (n *Network) saveExcused() {
	n.busy.mu.Lock()
	excused := maps.Clone(n.busy.excused)
	n.busy.mu.Unlock()
	err := n.state.update(func(k *savedState) bool {
		changed := !maps.Equal(k.Excused, excused)
		k.Excused = excused
		return changed
	})
	if err != nil {
		n.log.Debug("busy time not saved", "error", err)
	}
}
