package cellstream

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
)

const testDelay = 40 * time.Millisecond

// distant returns the two ends of a link with a delay; the second one serves.
func distant(t *testing.T, serve Handler) (a, b *Link) {
	network := memnet.New(1)
	network.Shape(memnet.Quality{Delay: testDelay})
	l, err := network.Host("b").Listen("tcp", ":1")
	if err != nil {
		t.Fatal(err)
	}
	x, err := network.Host("a").DialContext(t.Context(), "tcp", "b:1")
	if err != nil {
		t.Fatal(err)
	}
	y, _ := l.Accept()
	a, _ = run(t, x, deaf)
	b, _ = run(t, y, serve)
	time.Sleep(3 * testDelay)
	return a, b
}

// reads takes so many bytes and then no more.
func reads(size int) Handler {
	return func(ctx context.Context, s Stream) error {
		for range size / MaxFrame {
			f, err := s.Recv()
			if err != nil {
				return err
			}
			Put(f)
		}
		return deaf(ctx, s)
	}
}

func TestWindowGrowsWithTheRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 4 << 20
		a, _ := distant(t, reads(size))
		if got := a.RTT(); got != 2*testDelay {
			t.Errorf("got a round trip of %v, want %v", got, 2*testDelay)
		}
		s, began := open(t, t.Context(), a), time.Now()
		for range size / MaxFrame {
			if err := s.Send(Get(MaxFrame)); err != nil {
				t.Fatal(err)
			}
		}
		if got := time.Since(began) / a.RTT(); got > 8 {
			t.Errorf("got %d round trips, want at most 8; the first window alone needs %d", got, size/window)
		}
	})
}

func TestReadersThatStopHoldNoMoreThanTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const streams, warmUp = 48, 1 << 20
		a, b := distant(t, reads(warmUp))
		ctx, cancel := context.WithCancel(t.Context())
		var all []Stream
		for range streams { // each window grows while the backlog is empty
			s := open(t, ctx, a)
			for range warmUp / MaxFrame {
				_ = s.Send(Get(MaxFrame)) // the link is checked below
			}
			all = append(all, s)
		}
		for _, s := range all {
			go func() {
				for s.Send(Get(MaxFrame)) == nil {
				}
			}()
		}
		time.Sleep(10 * time.Second)
		b.mu.Lock()
		held, left := 0, len(b.streams)
		for _, s := range b.streams {
			held += len(s.frames) * MaxFrame
		}
		b.mu.Unlock()
		if held < MaxBacklog/2 || held > MaxBacklog+left*window || left == streams {
			t.Errorf("%d of %d streams hold %d bytes, want fewer streams, and about %d", left, streams, held,
				MaxBacklog)
		}
		cancel()
		time.Sleep(time.Second)
		if got := b.backlog.bytes.Load(); got != 0 {
			t.Errorf("got a backlog of %d bytes without streams, want 0", got)
		}
	})
}
