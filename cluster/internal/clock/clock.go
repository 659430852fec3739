// Package clock gives a node a time that does not depend on its machine's clock alone.
//
// A Clock follows the median of a majority of the cluster's nodes. A Pace keeps a swarm's clock, by which mail
// expires, from advancing faster than time passes.
package clock

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Config configures a Clock.
type Config struct {
	Self  ident.NodeID
	Wall  func() time.Time // the machine's clock
	View  *dirview.View
	Peers *peers.Client
}

// New returns a Clock that follows the machine's until Run has found a majority.
func New(cfg Config) *Clock {
	return &Clock{cfg: cfg, wall: func() time.Time { return cfg.Wall().Round(0) }, wanted: make(chan struct{}, 1)}
}

const (
	Tolerance = 30 * time.Second // how far clocks may lie apart that agree
	MinStep   = time.Second      // by how much a clock was set, at least
	// Between two comparisons of clocks: while some differ or this one was set, and otherwise.
	MinInterval, MaxInterval = 5 * time.Second, time.Minute
)

// Clock is what a node takes for the time. Its machine's clock may be wrong, and be set at any moment; so it
// goes by the median of a majority of the cluster's nodes that agree, and between two comparisons by its
// monotonic clock.
type Clock struct {
	cfg  Config
	wall func() time.Time // the machine's

	mu       sync.Mutex
	at       time.Time        // of the last comparison in which a majority agreed, with its monotonic reading
	time     time.Time        // of the majority then; zero: there was none
	ahead    time.Duration    // of this machine's clock then
	leapt    time.Time        // when the majority's clocks were set, last
	leap     time.Duration    // by how much
	agreeing []ident.NodeID   // whose clocks agreed
	differ   error            // why the last comparison came to nothing; nil: it did not
	all      bool             // those that answered agreed
	begun    int              // the number of the comparison under way, or of the last one
	done     int              // and of the last one that ended; 0: none yet
	last     time.Time        // when that was
	compared notify.Broadcast // fired then
	wanted   chan struct{}    // asks for one
}

func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nowLocked()
}

func (c *Clock) nowLocked() time.Time {
	if c.time.IsZero() {
		return c.wall()
	}
	return c.time.Add(time.Since(c.at))
}

// Offset returns how far the machine's clock is ahead of a majority's; known: there was one.
func (c *Clock) Offset() (ahead time.Duration, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.wall().Sub(c.nowLocked()), !c.time.IsZero()
}

// Times returns the time and, where clocks were set a moment ago, what it was before: other nodes may not
// have noticed yet.
func (c *Clock) Times() []unixms.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.nowLocked()
	if !c.leapt.IsZero() && time.Since(c.leapt) < 2*MinInterval {
		return []unixms.Time{unixms.Of(now), unixms.Of(now.Add(-c.leap))}
	}
	return []unixms.Time{unixms.Of(now)}
}

// IsWrong reports whether the machine's clock is too far off for the node to lead.
func (c *Clock) IsWrong() bool {
	ahead, _ := c.Offset()
	return ahead.Abs() > Tolerance
}

// wasSet reports whether somebody set the machine's clock since the last comparison.
func (c *Clock) wasSet() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.time.IsZero() && (c.wall().Sub(c.nowLocked())-c.ahead).Abs() > MinStep
}

// Wait returns once a majority has agreed about the time or, if that need not be, clocks were compared.
func (c *Clock) Wait(ctx context.Context, majority bool) error {
	for {
		c.mu.Lock()
		compared, done, err := c.compared.Watch(), !c.time.IsZero() || !majority && c.done > 0, c.differ
		c.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-compared:
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, "compare clocks", err)
		}
	}
}

// Recompare waits for a comparison of clocks that begins from now on, at the earliest rest after the last one:
// somebody has another time than this node, and any clock may just have been set.
func (c *Clock) Recompare(ctx context.Context, rest time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, rest+2*peers.Timeout)
	defer cancel()
	c.mu.Lock()
	begun, last := c.begun, c.last
	c.mu.Unlock()
	retry.Wait(ctx, nil, rest-time.Since(last))
	for ctx.Err() == nil {
		c.mu.Lock()
		compared, done := c.compared.Watch(), c.done > begun
		c.mu.Unlock()
		if done {
			return
		}
		notify.Wake(c.wanted)
		select {
		case <-compared:
		case <-ctx.Done():
		}
	}
}

// update notes how far the clocks of nodes are ahead of this machine's, which showed wall at an instant. It
// reports whether all agree.
func (c *Clock) update(ahead map[ident.NodeID]time.Duration, nodes int, at, wall time.Time) bool {
	var sorted []time.Duration
	for _, d := range ahead {
		sorted = append(sorted, d)
	}
	slices.Sort(sorted)
	median := sorted[(len(sorted)-1)/2]
	var right []ident.NodeID
	for id, d := range ahead {
		if (d - median).Abs() <= Tolerance {
			right = append(right, id)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.differ, c.all = nil, len(right) == len(ahead)
	if len(right) > nodes/2 {
		if leap := wall.Add(median).Sub(c.nowLocked()) + time.Since(at); !c.time.IsZero() && leap.Abs() > Tolerance {
			c.leapt, c.leap = time.Now(), leap
		}
		c.at, c.time, c.ahead, c.agreeing = at, wall.Add(median), -median, right
	} else {
		c.differ = fault.New(fault.Unavailable, "compare clocks", "%d of %d nodes agree within %s, want %d",
			len(right), nodes, Tolerance, nodes/2+1)
	}
	c.done, c.last = c.begun, time.Now()
	c.compared.Fire()
	return c.differ == nil && c.all
}

// waitNextRound returns when it is time for another comparison, after one in which all clocks agreed.
func (c *Clock) waitNextRound(ctx context.Context) {
	for began := time.Now(); time.Since(began) < MaxInterval && !c.wasSet(); {
		select {
		case <-c.wanted:
			return
		case <-time.After(MinInterval):
		case <-ctx.Done():
			return
		}
	}
}

// FormatOffset says how far a clock is off, for "... the others'".
func FormatOffset(d time.Duration) string {
	if d < 0 {
		return fmt.Sprintf("%d s behind", int64(-d.Round(time.Second)/time.Second))
	}
	return fmt.Sprintf("%d s ahead of", int64(d.Round(time.Second)/time.Second))
}
