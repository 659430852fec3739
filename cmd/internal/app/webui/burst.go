package webui

import (
	"sync"
	"time"
)

const (
	burstEvents = 16                     // a burst's first events are drawn at once
	burstGap    = 100 * time.Millisecond // without an event, which ends a burst
	burstDelay  = time.Second            // the longest that an event waits to be drawn
)

// A burst combines the redraws for events that follow each other closely. While a backlog arrives, drawing messages
// that the next batch replaces would take longer than receiving them.
type burst struct {
	redraw func()

	mu       sync.Mutex
	last     time.Time // of the newest event
	events   int
	timer    *time.Timer // nil before the first deferred event
	deadline time.Time   // for the events that timer draws
}

// defers counts an event, and reports whether a later call of redraw covers it.
func (b *burst) defers() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if now.Sub(b.last) > burstGap {
		b.events = 0
	}
	b.last = now
	b.events++
	if b.events <= burstEvents {
		return false
	}
	if b.timer == nil || !b.timer.Stop() {
		b.deadline = now.Add(burstDelay)
	}
	wait := min(burstGap, b.deadline.Sub(now))
	if wait <= 0 { // the timer was due, but a busy worker had not run it
		b.redraw()
	} else {
		b.timer = time.AfterFunc(wait, b.redraw)
	}
	return true
}
