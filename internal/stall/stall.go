// Package stall provides timeouts for transfers, which may take any time as long as they make progress.
//
// A caller bounds an operation with WithTimeout. The code that moves the bytes calls Extend for the time that
// the transfer itself needs, so the timeout only counts the time in which nothing happens. If it
// does not know the size, it calls Watch.
package stall

import (
	"context"
	"sync"
	"time"
)

type timeoutKey struct{}

// timeout is a context with a movable deadline. It wraps a cancelable context to report DeadlineExceeded, and
// takes its values from the parent so that derived contexts inherit that error.
type timeout struct {
	context.Context // the parent
	inner           context.Context

	mu       sync.Mutex
	deadline time.Time
	timer    *time.Timer

	watchers   []*watcher
	credited   time.Duration // what they have added
	creditedTo time.Time     // the latest progress in that
}

// WithTimeout is like context.WithTimeout, except that Extend moves the deadline. The context's Deadline method
// reports only the parent's.
func WithTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	inner, cancel := context.WithCancelCause(parent)
	t := &timeout{Context: parent, inner: inner, deadline: time.Now().Add(d)}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(d, func() {
		if t.expired() {
			cancel(context.DeadlineExceeded)
		}
	})
	return t, func() {
		cancel(nil)
		t.timer.Stop()
	}
}

// Extend adds d, which may be negative, to every timeout of this package that ctx derives from. A timeout that
// has expired stays so.
func Extend(ctx context.Context, d time.Duration) {
	for d != 0 {
		t, ok := ctx.Value(timeoutKey{}).(*timeout)
		if !ok {
			return
		}
		t.mu.Lock()
		t.deadline = t.deadline.Add(d)
		if t.inner.Err() == nil {
			t.timer.Reset(time.Until(t.deadline))
		}
		t.mu.Unlock()
		ctx = t.Context
	}
}

func (t *timeout) Done() <-chan struct{} { return t.inner.Done() }

func (t *timeout) Err() error {
	if context.Cause(t.inner) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return t.inner.Err()
}

func (t *timeout) Value(key any) any {
	if key == (timeoutKey{}) {
		return t
	}
	return t.Context.Value(key)
}

// AfterFunc lets package context derive contexts without a goroutine for each.
func (t *timeout) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(t.inner, f) }
