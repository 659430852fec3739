package retry

import (
	"context"
	"time"
)

// Wait returns when changed is closed, d has passed or ctx ends. changed may be nil.
func Wait(ctx context.Context, changed <-chan struct{}, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// UntilNext returns the time until the next multiple of period. Periodic jobs that use it wake the process
// at the same instants, and a wake-up costs more than most of them.
func UntilNext(period time.Duration) time.Duration {
	return period - time.Duration(time.Now().UnixNano())%period
}
