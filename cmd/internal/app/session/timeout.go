package session

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/stall"
)

// minWait lets an operation store its change locally although earlier waits have used up the timeout.
const minWait = 200 * time.Millisecond

// Deadline limits ctx to what is left of the user's timeout, or to own if there is none. All waits of a command
// share the timeout; time between them, such as at a prompt, does not count.
func (s *Session) Deadline(ctx context.Context, own time.Duration) (context.Context, context.CancelFunc) {
	if s.Timeout == 0 {
		return context.WithTimeout(ctx, own)
	}
	if s.LongRunning {
		return context.WithTimeout(ctx, s.Timeout)
	}
	spent, stop := s.waited.start()
	ctx, cancel := context.WithTimeout(ctx, max(s.Timeout-spent, min(s.Timeout, minWait)))
	context.AfterFunc(ctx, stop)
	return ctx, func() {
		cancel()
		stop()
	}
}

// UntilStalled is Deadline for an operation that receives data of any size: own does not count the time in which
// it arrives. The user's timeout does.
func (s *Session) UntilStalled(ctx context.Context, own time.Duration) (context.Context, context.CancelFunc) {
	if s.Timeout == 0 {
		return stall.WithTimeout(ctx, own)
	}
	return s.Deadline(ctx, own)
}

// Within limits ctx to limit, or to what is left of the user's timeout if that is less.
func (s *Session) Within(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancelOuter := s.Deadline(ctx, limit)
	ctx, cancelInner := context.WithTimeout(ctx, limit)
	return ctx, func() {
		cancelInner()
		cancelOuter()
	}
}

// A stopwatch adds up the time in which at least one of several overlapping waits is in progress.
type stopwatch struct {
	mu      sync.Mutex
	total   time.Duration // up to since
	since   time.Time
	running int
}

// start begins a wait and returns the total so far. stop may be called more than once.
func (w *stopwatch) start() (total time.Duration, stop func()) {
	return w.add(1), sync.OnceFunc(func() { w.add(-1) })
}

func (w *stopwatch) add(waits int) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if w.running > 0 {
		w.total += now.Sub(w.since)
	}
	w.since = now
	w.running += waits
	return w.total
}
