package stall

import (
	"context"
	"slices"
	"time"
)

// MaxWatched is the most that Watch adds to one timeout, so that a peer cannot hold it for ever with a trickle.
const MaxWatched = 15 * time.Minute

type watcher struct {
	since    time.Time
	progress func() time.Time
}

// Watch extends every timeout of this package that ctx derives from by the time from now to the latest progress of
// a transfer of unknown size, until stop is called. Time that several transfers share counts once. progress may be
// called from any goroutine, and must not block.
func Watch(ctx context.Context, progress func() time.Time) (stop func()) {
	t, ok := ctx.Value(timeoutKey{}).(*timeout)
	if !ok {
		return func() {}
	}
	w, stopOuter := &watcher{time.Now(), progress}, Watch(t.Context, progress)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watchers = append(t.watchers, w)
	return func() {
		stopOuter()
		t.mu.Lock()
		defer t.mu.Unlock()
		t.creditLocked()
		t.watchers = slices.DeleteFunc(t.watchers, func(o *watcher) bool { return o == w })
	}
}

// creditLocked moves the deadline by the progress that it does not reflect yet.
func (t *timeout) creditLocked() {
	for _, w := range t.watchers {
		at := w.progress()
		if d := min(at.Sub(w.since), at.Sub(t.creditedTo), MaxWatched-t.credited); d > 0 {
			t.deadline, t.creditedTo = t.deadline.Add(d), at
			t.credited += d
		}
	}
}

// expired reports whether the deadline has passed, and otherwise sets the timer again.
func (t *timeout) expired() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.creditLocked()
	left := time.Until(t.deadline)
	if left > 0 && t.inner.Err() == nil {
		t.timer.Reset(left)
	}
	return left <= 0
}
