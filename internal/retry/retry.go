// Package retry computes and waits for the delays between attempts.
package retry

import (
	"context"
	"crypto/rand"
	"errors"
	"math/big"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
)

// Double returns twice the last delay, limited to the range from lo to hi. The first delay, after 0, is lo.
func Double(last, lo, hi time.Duration) time.Duration { return min(max(2*last, lo), hi) }

// Backoff returns lo doubled n times, but at most hi. It suits callers that count failures.
func Backoff(n int, lo, hi time.Duration) time.Duration {
	d := min(lo, hi)
	for ; n > 0 && d < hi; n-- {
		d = Double(d, lo, hi)
	}
	return d
}

const (
	minDelay = 300 * time.Millisecond
	maxDelay = 5 * time.Minute
	// MaxPause bounds the delay that a node may ask for, so that one node cannot stall a client.
	MaxPause = 15 * time.Minute
)

// Pause returns the delay that a node has asked for in err, if it has.
func Pause(err error) (d time.Duration, asked bool) {
	var f *fault.Error
	if errors.As(err, &f) && f.Kind == fault.Limited && f.RetryAfter > 0 {
		return min(f.RetryAfter, MaxPause), true
	}
	return 0, false
}

// NextDelay returns the delay after an attempt that failed with err: the node's retry-after if it gave one,
// and otherwise an exponential backoff with jitter.
func NextDelay(last time.Duration, err error) time.Duration {
	if d, asked := Pause(err); asked {
		return d
	}
	d := Double(last, minDelay, maxDelay)
	return Jitter(d/2, d+time.Millisecond)
}

// Jitter returns a random duration from lo up to, but not including, hi; or lo if there is none. It is
// unpredictable, because clients also use it to keep nodes from correlating requests by time.
func Jitter(lo, hi time.Duration) time.Duration {
	if hi <= lo {
		return lo
	}
	n, err := rand.Int(rand.Reader, big.NewInt(int64(hi-lo)))
	if err != nil {
		return lo
	}
	return lo + time.Duration(n.Int64())
}

// Sleep waits for d. It returns ctx's error if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
