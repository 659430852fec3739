// Package clock gives a node a time that does not depend on its machine's clock alone.
//
// A Clock follows the median of a majority of the cluster's nodes. A Pace keeps a swarm's clock, by which
// mail expires, from advancing faster than time passes.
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
	return &Clock{cfg: cfg,
		wall: func() time.Time { return cfg.Wall().Round(0) }, wanted: make(chan struct{}, 1)}
}

const (
	Tolerance = 30 * time.Second // the largest difference between clocks that agree
	MinStep   = time.Second      // the smallest change that counts as setting a clock
	// Intervals between comparisons: while clocks differ or this one was just set, and otherwise.
	MinInterval, MaxInterval = 5 * time.Second, time.Minute
)

// Clock is a node's time. The machine's clock may be wrong or be set at any moment, so Clock follows the
// median of a majority of agreeing nodes, and advances by the monotonic clock between comparisons.
type Clock struct {
	cfg  Config
	wall func() time.Time // the machine's clock

	mu       sync.Mutex
	at       time.Time        // when a majority last agreed, with a monotonic reading
	time     time.Time        // the majority's time then; zero if there has been none
	ahead    time.Duration    // this machine's offset then
	leapt    time.Time        // when the majority's clocks were last set
	leap     time.Duration    // by how much
	agreeing []ident.NodeID   // the nodes whose clocks agreed
	differ   error            // why the last comparison failed, or nil
	all      bool             // all nodes that answered agreed
	begun    int              // the number of the current or last comparison
	done     int              // the number of the last finished one; 0 if none
	last     time.Time        // when it finished
	compared notify.Broadcast // fired when a comparison finishes
	wanted   chan struct{}    // requests a comparison
}

// Now returns the majority's time, or the machine's until a majority has agreed.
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

// Offset returns how far the machine's clock is ahead of the majority's, and whether a majority has agreed.
func (c *Clock) Offset() (ahead time.Duration, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.wall().Sub(c.nowLocked()), !c.time.IsZero()
}

// Times returns the current time. If clocks were just set it also returns the time on the old setting, which
// other nodes may still use.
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

// wasSet reports whether the machine's clock was set since the last comparison.
func (c *Clock) wasSet() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.time.IsZero() && (c.wall().Sub(c.nowLocked())-c.ahead).Abs() > MinStep
}

// Wait waits until a majority agrees on the time or, if that is not required, for the first comparison.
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

// Recompare starts a new comparison, no sooner than rest after the last, and waits for it. Use it when a
// timestamp disagrees with this node's time, because any clock may just have been set.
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

// update records the nodes' offsets from this machine's clock, which read wall at the given instant. It
// reports whether all nodes agree.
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
		if leap := wall.Add(median).Sub(c.nowLocked()) + time.Since(at); !c.time.IsZero() &&
			leap.Abs() > Tolerance {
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

// waitNextRound waits until the next comparison is due after one in which all clocks agreed.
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

// FormatOffset formats an offset as "N s ahead of" or "N s behind".
func FormatOffset(d time.Duration) string {
	if d < 0 {
		return fmt.Sprintf("%d s behind", int64(-d.Round(time.Second)/time.Second))
	}
	return fmt.Sprintf("%d s ahead of", int64(d.Round(time.Second)/time.Second))
}
