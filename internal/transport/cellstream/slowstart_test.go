package cellstream

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
)

func TestSlowStartExcusesABurstButNoSteadyRate(t *testing.T) {
	const rtt = 100 * time.Millisecond
	var s slowStart
	now := time.Now()
	var waits []time.Duration
	for range 5 + 7 + 10 + 1 {
		waits = append(waits, s.add(msgSize, rtt, now))
	}
	for frame, want := range map[int]time.Duration{5: 0, 6: rtt, 12: rtt, 13: 2 * rtt, 23: 3 * rtt} {
		if got := waits[frame-1]; got != want {
			t.Errorf("frame %d of a burst waits %v, want %v", frame, got, want)
		}
	}
	for i := range 2_500 {
		now = now.Add(time.Millisecond)
		if got := s.add(msgSize, rtt, now); i > 1_500 && got != 0 {
			t.Fatalf("frame %d at a steady rate waits %v", i, got)
		}
	}
}

func TestSlowStartIsNoLoad(t *testing.T) {
	for _, delay := range []time.Duration{55 * time.Millisecond, 120 * time.Millisecond} {
		// The time depends on the order in which streams and echoes get their turns.
		took := make([]int, 7)
		for i := range took {
			synctest.Test(t, func(t *testing.T) { took[i] = burstBothWays(t, delay) })
		}
		slices.Sort(took)
		if median := took[len(took)/2]; median > 26 { // TCP alone takes 19
			t.Errorf("links of %v: 8 MB took %v delays, want a median of at most 26", delay, took)
		}
	}
}

// burstBothWays sends 8 MB in each direction of an idle link, checks that it shows no load, and returns the time in delays.
func burstBothWays(t *testing.T, delay time.Duration) int {
	const streams, frames = 8, 500
	line := &slowLine{Network: memnet.New(1)}
	line.Shape(memnet.Quality{Delay: delay})
	line.UseSlowStart()
	var err error
	if line.listener, err = line.Host("far").Listen("tcp", ":1"); err != nil {
		t.Fatal(err)
	}
	var received atomic.Int64
	count := func(_ context.Context, s Stream) error {
		for {
			if _, err := s.Recv(); err != nil {
				return err
			}
			received.Add(1)
		}
	}
	x, y := line.connect(t)
	near, _ := run(t, x, count)
	far, _ := run(t, y, count)
	time.Sleep(5 * time.Second)
	began := time.Now()
	for _, l := range []*Link{near, far} { // each direction delays the other's echoes
		for range streams {
			s := open(t, t.Context(), l)
			go func() {
				for range frames {
					_ = s.Send(Get(msgSize))
				}
			}()
		}
	}
	for received.Load() < 2*streams*frames && time.Since(began) < time.Minute {
		time.Sleep(delay)
	}
	if near.Load() != (Load{}) || far.Load() != (Load{}) {
		t.Errorf("links of %v: got %+v and %+v, want no load", delay, near.Load(), far.Load())
	}
	return int(time.Since(began) / delay)
}
