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
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// Limits of how far this machine's clock may be from the cluster's.
const (
	skewIgnored = 2 * time.Second // within network delay and rounding; not corrected
	skewWarning = 2 * time.Minute
	SkewRefused = 24 * time.Hour
)

// ErrClock is wrapped by the error for a local clock that is too far off.
var ErrClock = errors.New("set it")

// clock is the client time: the local clock plus an offset learned from the nodes. It follows the monotonic
// clock and the machine's sleep (sleep.go), so setting the local clock changes only the offset.
type clock struct {
	wall func() time.Time // this machine's clock
	// slept returns the total time that the machine has been suspended; nil: unknown.
	slept func() time.Duration
	// notBefore is Config.NotBefore.
	notBefore time.Time

	mu     sync.Mutex
	start  time.Time     // the local clock's reading at began
	began  time.Time     // has a monotonic reading
	asleep time.Duration // what slept returned then
	jumped bool          // the machine slept or its clock was set since takeJump
	offset time.Duration
	set    bool
	unsure time.Time // since when the time has rested on the local clock alone; zero: a node has told it
	failed time.Time // since when circuits have been failing; zero: the last one was built
	// how many more nodes may be asked to verify the offset; 0: it is not in doubt
	doubts int
	said   map[ident.NodeID]clockSample // the times that they reported
}

// verifyTimeAfter is how long circuits must fail before the time is verified: one silent relay can be on all
// circuits that are built at once.
const verifyTimeAfter = 10 * time.Second

// maxTimeSamples is the maximum number of responses used to verify the time.
const maxTimeSamples = 10

func newClock(now func() time.Time) *clock {
	c := &clock{wall: now, began: time.Now(), unsure: time.Now()}
	if now == nil {
		c.wall, c.slept = time.Now, suspended
	}
	c.start = c.wall().Round(0)
	if c.slept != nil {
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

// date is now for what the user does, which is never dated before notBefore. Circuits use now, so that nodes reject a wrong
// clock before they serve it.
func (c *clock) date() time.Time {
	known, now := c.known(), c.now()
	if earliest := c.notBefore.Add(time.Since(c.began)); !known && now.Before(earliest) {
		return earliest
	}
	return now
}

func (c *clock) skew() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noticeJumpLocked()
	return c.offset
}

// known reports whether any node has reported its time yet.
func (c *clock) known() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.set
}

// unconfirmed returns for how long the time has rested on the local clock alone, or 0.
func (c *clock) unconfirmed() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noticeJumpLocked()
	if c.unsure.IsZero() {
		return 0
	}
	return max(time.Since(c.unsure), time.Nanosecond)
}

// fromNode applies the time of the node that returned directory d, if d is valid at that time. It is used
// only until circuits provide a better one or, while the time is in doubt, if a second node agrees or there is none.
func (c *clock) fromNode(id ident.NodeID, t time.Time, d *directory.Directory) {
	if t.Before(d.IssuedAt.Time().Add(-directory.Grace)) || t.After(d.ValidUntil.Time().Add(directory.Grace)) {
		return
	}
	if !c.known() || c.confirmed(id, t, isOnlyNode(d, id)) {
		c.apply(t)
	}
}

func isOnlyNode(d *directory.Directory, id ident.NodeID) bool {
	_, listed := d.Node(id)
	return listed && !slices.ContainsFunc(d.Nodes, func(n directory.Node) bool { return n.ID != id && n.State != directory.Removed })
}

// doubt starts verifying the time with the nodes. It is called when circuits fail, which is how nodes reject
// a wrong time, or when the offset is too large.
func (c *clock) doubt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.doubts = maxTimeSamples
	if c.said == nil {
		c.said = make(map[ident.NodeID]clockSample)
	}
}

// circuitFailed records that a guard did not respond to a create packet.
func (c *clock) circuitFailed() {
	c.mu.Lock()
	if c.failed.IsZero() {
		c.failed = time.Now()
	}
	long := time.Since(c.failed) >= verifyTimeAfter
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

// confirmed reports whether the time is in doubt and a second node agrees with t, or the cluster has no other.
func (c *clock) confirmed(id ident.NodeID, t time.Time, alone bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.doubts == 0 {
		return false
	}
	agreed := alone
	for other, h := range c.said {
		if other != id && h.now().Sub(t).Abs() < skewWarning {
			agreed = true
		}
	}
	c.said[id] = clockSample{time: t, at: time.Now()}
	c.doubts--
	if agreed || c.doubts == 0 {
		c.doubts, c.said = 0, nil
	}
	return agreed
}

// fromHops applies the median of the authenticated times from a circuit's four hops. Two of them would have
// to collude to shift it.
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
	if lo <= 0 || hi > 1<<52 { // not a valid time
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
	c.set = true
	c.failed = time.Time{}
	c.unsure = time.Time{}
}

// check fails if the local clock is more than a day off, since day keys are chosen by it. It also asks the
// nodes again, whose clocks may have been corrected.
func (c *clock) check() error {
	if c.skew().Abs() <= SkewRefused {
		return nil
	}
	c.doubt()
	if s := c.skew(); s.Abs() > SkewRefused {
		return &fault.Error{Kind: fault.Denied, Op: "check clock", Cause: ErrClock, Reason: reason.Of(reason.ClockWrong),
			Detail: fmt.Sprintf(reason.TextClockOffset+" %s from the cluster's", s.Round(time.Minute))}
	}
	return nil
}

// warning describes the clock skew for the user, or returns "" if it is negligible.
func (c *clock) warning() string {
	if s := c.skew(); s.Abs() > skewWarning {
		return fmt.Sprintf(reason.TextClockOffset+" %s from the cluster's", s.Round(time.Second))
	}
	return ""
}
