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
