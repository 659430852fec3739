package stall

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestExtendMovesAllEnclosingTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		outer, cancel := WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		between, cancel := context.WithCancel(outer)
		defer cancel()
		inner, cancel := WithTimeout(between, 8*time.Second)
		defer cancel()
		expires := func(name string, ctx context.Context, want time.Duration) {
			<-ctx.Done()
			if got := time.Since(began); got != want || ctx.Err() != context.DeadlineExceeded {
				t.Errorf("%s: got %v after %v, want DeadlineExceeded after %v", name, ctx.Err(), got, want)
			}
		}
		Extend(inner, time.Minute)
		Extend(inner, -50*time.Second)
		expires("inner", inner, 18*time.Second)
		Extend(inner, time.Second)
		expires("inner, extended too late", inner, 18*time.Second)
		expires("derived from outer", between, 31*time.Second)
	})
}

func TestCancellationIsNoTimeout(t *testing.T) {
	parent, cancel := context.WithCancel(t.Context())
	ctx, stop := WithTimeout(parent, time.Hour)
	defer stop()
	cancel()
	<-ctx.Done()
	if ctx.Err() != context.Canceled {
		t.Errorf("got %v, want Canceled", ctx.Err())
	}
}

func TestWatchedProgressCountsOnceAndIsBounded(t *testing.T) {
	for lasts, want := range map[time.Duration]time.Duration{0: 0, time.Minute: time.Minute, time.Hour: MaxWatched} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			outer, cancel := WithTimeout(t.Context(), time.Second)
			defer cancel()
			inner, cancel := WithTimeout(outer, 2*time.Second)
			defer cancel()
			for range 2 {
				defer Watch(inner, func() time.Time { return began.Add(min(lasts, time.Since(began))) })()
			}
			<-inner.Done()
			if got := time.Since(began) - time.Second; got != want {
				t.Errorf("progress for %s: got an extension of %s, want %s", lasts, got, want)
			}
		})
	}
}
