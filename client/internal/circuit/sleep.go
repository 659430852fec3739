package circuit

import (
	"time"

	"github.com/starling-swarm/starling/internal/fault"
)

// longestSleep is the largest clock step that is assumed to be sleep if the system cannot confirm it.
const longestSleep = 60 * 24 * time.Hour

// noticeJumpLocked handles a difference between the machine's clock and the monotonic clock, which stops while
// the machine is suspended. Sleep advances the client time. Any other step was made by setting the clock, and
// goes into the offset.
func (c *clock) noticeJumpLocked() {
	wall, now := c.wall().Round(0), time.Now()
	step := wall.Sub(c.start) - now.Sub(c.began)
	if step.Abs() <= skewIgnored {
		return
	}
	var sleep time.Duration
	if c.slept != nil {
		total := c.slept()
		sleep, c.asleep = max(total-c.asleep, 0), total
	} else if step > 0 && step <= longestSleep && (step-c.offset).Abs() > min(skewWarning, step/2) {
		sleep = step // a guess, unless the step corrects the known offset; the next circuit checks it
		c.unsure = now
	}
	c.start, c.began, c.jumped = wall, now, true
	c.offset -= step - sleep
}

// takeJump reports whether the machine slept or its clock was set since the last call.
func (c *clock) takeJump() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noticeJumpLocked()
	jumped := c.jumped
	c.jumped = false
	return jumped
}

// recoverFromJump ends all circuits after a jump of the clock. Those from before a sleep are dead, and their
// successors provide the nodes' time.
func (n *Network) recoverFromJump() {
	if !n.clock.takeJump() {
		return
	}
	n.clock.doubt()
	n.mu.Lock()
	clear(n.clockSamples)
	n.mu.Unlock()
	n.endAll(fault.New(fault.Unavailable, "use circuit", "the machine slept, or its clock was set"))
	n.refetch()
}
