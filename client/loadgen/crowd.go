package loadgen

import (
	"context"
	"math"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/internal/fault"
)

// crowd is the members of a group, all online.
type crowd struct {
	members []*member
	tally   tally
	ctx     context.Context // canceled when a member fails
	running *errgroup.Group
}

// each runs f for every member, a few at a time.
func (c *crowd) each(f func(ctx context.Context, m *member) error) error {
	g, ctx := errgroup.WithContext(c.ctx)
	g.SetLimit(atOnce)
	for _, m := range c.members {
		g.Go(func() error { return f(ctx, m) })
	}
	return c.why(g.Wait())
}

// wait returns how long f took to reach each member.
func (c *crowd) wait(f *flight) ([]time.Duration, error) {
	select {
	case <-f.all:
		return f.took, nil
	case <-c.ctx.Done():
		return nil, c.why(fault.Wrap(fault.Unavailable, "wait for members", c.ctx.Err()))
	}
}

// why returns the failure that stopped all members, if there was one, or else err.
func (c *crowd) why(err error) error {
	if cause := context.Cause(c.ctx); err != nil && cause != nil && fault.KindOf(cause) != fault.Internal {
		return cause
	}
	return err
}

// renewed is a reserved message number that stands for receiving the keys of a new generation.
const renewed = math.MaxUint64

// tally measures the latency of a broadcast to each member.
type tally struct {
	mu    sync.Mutex
	under map[uint64]*flight // by number
}

// flight is one broadcast in progress.
type flight struct {
	of    int
	began time.Time
	took  []time.Duration // in the order of arrival
	all   chan struct{}   // closed when all members have it
}

// begin starts timing broadcast n, which has of recipients.
func (t *tally) begin(n uint64, of int) *flight {
	f := &flight{of: of, took: make([]time.Duration, 0, of), all: make(chan struct{}), began: time.Now()}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.under == nil {
		t.under = map[uint64]*flight{}
	}
	t.under[n] = f
	return f
}

// got records that broadcast n reached one more member.
func (t *tally) got(n uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.under[n]
	if f == nil {
		return
	}
	f.took = append(f.took, time.Since(f.began))
	if len(f.took) == f.of {
		delete(t.under, n)
		close(f.all)
	}
}
