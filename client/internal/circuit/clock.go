package circuit

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// Limits of how far this machine's clock may be from the cluster's.
const (
	skewIgnored = 2 * time.Second // within network delay and rounding: the client's time does not jump for it
	skewWarning = 2 * time.Minute
	skewRefused = 24 * time.Hour
)

// ErrClock is in the chain of the error that a client with a clock that is too far off gets.
var ErrClock = errors.New("set it")

// clock is the client time: this machine's clock with an offset that nodes give. The client time follows the
// monotonic clock and the machine's sleep (sleep.go), so setting the machine's clock only changes the offset.
type clock struct {
	wall func() time.Time // this machine's clock
	// slept returns how long the machine has been suspended in all; nil: that is not known.
	slept func() time.Duration

	mu     sync.Mutex
	start  time.Time     // what it showed
	began  time.Time     // when that was, with its monotonic reading
	asleep time.Duration // what slept returned then
	jumped bool          // the machine slept or its clock was set since takeJump
	offset time.Duration
	set    bool
	failed time.Time // since when no circuit has come to stand; zero: the last one did
	// how many nodes may yet say whether the offset is right; 0: nobody doubts it
	doubts int
	said   map[ident.NodeID]clockSample // what time they gave
}

// noAnswers is for how long no circuit may come to stand until the time is doubted: one silent relay can be
// in all that are made at once.
const noAnswers = 10 * time.Second

// askedInDoubt is how many answers of nodes are looked at when the time may be wrong.
const askedInDoubt = 10

func newClock(now func() time.Time) *clock {
	c := &clock{wall: now, began: time.Now()}
	if now == nil {
		c.wall, c.slept = time.Now, suspended
	}
	if c.start = c.wall().Round(0); c.slept != nil {
		c.asleep = c.slept()
	}
	return c
}

func (c *clock) local() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.localLocked()
}

func (c *clock) localLocked() time.Time {
	c.noticeJumpLocked()
	return c.start.Add(time.Since(c.began))
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	local := c.localLocked()
	return local.Add(c.offset)
}

func (c *clock) skew() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noticeJumpLocked()
	return c.offset
}

// known reports whether any node has given its time yet.
func (c *clock) known() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.set
}

// fromNode takes the time of the node that answered with directory d, if it is a time at which d holds. It
// only counts until circuits give better ones, and in doubt if another node says the same.
func (c *clock) fromNode(id ident.NodeID, t time.Time, d *directory.Directory) {
	if t.Before(d.IssuedAt.Time().Add(-directory.Grace)) || t.After(d.ValidUntil.Time().Add(directory.Grace)) {
		return
	}
	if !c.known() || c.confirmed(id, t) {
		c.apply(t)
	}
}

// doubt has nodes asked for the time: no circuit comes to stand, which is how they refuse another one, or it
// is too far from this machine's.
func (c *clock) doubt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.doubts = askedInDoubt
	if c.said == nil {
		c.said = make(map[ident.NodeID]clockSample)
	}
}

// circuitFailed notes that a guard gave no answer to a create packet.
func (c *clock) circuitFailed() {
	c.mu.Lock()
	if c.failed.IsZero() {
		c.failed = time.Now()
	}
	long := time.Since(c.failed) >= noAnswers
	c.mu.Unlock()
	if long {
		c.doubt()
	}
}

func (c *clock) inDoubt() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.doubts > 0
}

// confirmed reports whether it was in doubt what time it is, and the second node says that it is t.
func (c *clock) confirmed(id ident.NodeID, t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.doubts == 0 {
		return false
	}
	two := false
	for other, h := range c.said {
		two = two || other != id && h.now().Sub(t).Abs() < skewWarning
	}
	c.said[id] = clockSample{time: t, at: time.Now()}
	if c.doubts--; two || c.doubts == 0 {
		c.doubts, c.said = 0, nil
	}
	return two
}

// fromHops takes the median of the times that the four hops of a circuit sealed for this client: two of them
// would have to lie together to move it.
func (c *clock) fromHops(answers []onion.Answer) {
	if len(answers) != onion.Hops {
		return
	}
	ms := make([]unixms.Time, len(answers))
	for i, a := range answers {
		ms[i] = a.TimeMS
	}
	slices.Sort(ms)
	lo, hi := ms[onion.Hops/2-1], ms[onion.Hops/2]
	if lo <= 0 || hi > 1<<52 { // no instant at all
		return
	}
	c.apply((lo + (hi-lo)/2).Time())
}

func (c *clock) apply(t time.Time) {
	want := t.Sub(c.local())
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := want - c.offset; d.Abs() > skewIgnored {
		c.offset = want
	}
	c.set, c.failed = true, time.Time{}
}

// check refuses to go on with a clock that is a day off: keys of days would be chosen by it. It has nodes
// asked again: their clocks may have been corrected meanwhile.
func (c *clock) check() error {
	if c.skew().Abs() <= skewRefused {
		return nil
	}
	c.doubt()
	if s := c.skew(); s.Abs() > skewRefused {
		return &fault.Error{Kind: fault.Denied, Op: "check clock", Cause: ErrClock,
			Detail: fmt.Sprintf("this machine's clock is %s from the cluster's", s.Round(time.Minute))}
	}
	return nil
}

// warning says for people how far the clock is off; empty if that does not matter.
func (c *clock) warning() string {
	if s := c.skew(); s.Abs() > skewWarning {
		return fmt.Sprintf("this machine's clock is %s from the cluster's", s.Round(time.Second))
	}
	return ""
}
