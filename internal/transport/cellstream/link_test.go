package cellstream

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
)

// run runs a link until the test ends, and returns what gets its end.
func run(t *testing.T, c net.Conn, serve Handler) (*Link, <-chan error) {
	l, ended := NewLink(c, new(Backlog)), make(chan error, 1)
	go func() { defer close(ended); ended <- l.Run(t.Context(), serve) }()
	t.Cleanup(func() { <-ended })
	return l, ended
}

func pair(t *testing.T, serve Handler) (a, b *Link) {
	x, y := net.Pipe()
	a, _ = run(t, x, serve)
	b, _ = run(t, y, serve)
	return a, b
}

func echo(_ context.Context, s Stream) error {
	for {
		f, err := s.Recv()
		if err == nil {
			err = s.Send(f)
		}
		if err != nil {
			return err
		}
	}
}

func deaf(ctx context.Context, _ Stream) error { <-ctx.Done(); return nil }

func open(t *testing.T, ctx context.Context, l *Link) Stream {
	t.Helper()
	s, err := l.Open(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func frame(n byte) Frame {
	f := Get([]int{msgSize, createSize, MaxFrame}[n%3])
	copy(*f, bytes.Repeat([]byte{n}, len(*f)))
	return f
}

// comesBack sends many windows of frames to an echo.
func comesBack(t *testing.T, s Stream) {
	go func() {
		for n := range byte(100) {
			_ = s.Send(frame(n)) // shows below
		}
	}()
	for n := range byte(100) {
		if f, err := s.Recv(); err != nil || !bytes.Equal(*f, *frame(n)) {
			t.Errorf("frame %d does not come back: %v", n, err)
			return
		}
	}
}

func TestBothEndsOpenStreamsThatKeepTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair(t, echo)
		time.Sleep(10 * silence) // pings keep it
		for _, l := range []*Link{a, b, a, b} {
			go comesBack(t, open(t, t.Context(), l))
		}
		synctest.Wait()
	})
}

func TestStreamThatIsNotReadHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := pair(t, echo)
		ctx, cancel := context.WithCancel(t.Context())
		unread := open(t, ctx, a)
		var sent atomic.Int64
		go func() {
			for unread.Send(Get(msgSize)) == nil {
				sent.Add(msgSize)
			}
		}()
		synctest.Wait()
		if got := sent.Load(); got > 2*window {
			t.Errorf("%d bytes are under way, want at most a window each way", got)
		}
		comesBack(t, open(t, ctx, a))
		cancel()
		synctest.Wait()
		if n := len(a.streams) + len(b.streams); n > 0 {
			t.Errorf("%d ends of streams are left", n)
		}
	})
}

func TestDataSentBeforeTheEndArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := pair(t, func(_ context.Context, s Stream) error { return s.Send(frame(1)) })
		s := open(t, t.Context(), a)
		synctest.Wait()
		if _, err := s.Recv(); err != nil {
			t.Errorf("last frame: %v", err)
		}
		if _, err := s.Recv(); !errors.Is(err, fault.Unavailable) {
			t.Errorf("after it: got %v, want unavailable", err)
		}
	})
}

func wire(id uint64, kind uint8, n int) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, id), uint32(kind)<<24|uint32(n))
}

func TestLinkEndsWithANodeThatMisbehaves(t *testing.T) {
	opens := wire(1, kindOpen, 0)
	for name, c := range map[string]struct {
		says []byte
		want error
	}{
		"silence":               {nil, os.ErrDeadlineExceeded},
		"an unknown kind":       {wire(1, 9, 0), fault.Invalid},
		"a frame too large":     {wire(1, kindFrame, MaxFrame+1), fault.Invalid},
		"a stream opened twice": {slices.Concat(opens, opens), fault.Invalid},
		"a stream in our name":  {wire(theirs|7, kindOpen, 0), fault.Invalid},
		"more than the window":  {slices.Concat(opens, bytes.Repeat(wire(1, kindFrame, 0), 33)), fault.Invalid},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				own, other := net.Pipe()
				go func() { _, _ = io.Copy(io.Discard, other) }()
				l, ended := run(t, own, deaf)
				s := open(t, t.Context(), l)
				_, _ = other.Write(c.says)
				if err := <-ended; !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
				if _, err := s.Recv(); err == nil {
					t.Error("a stream outlives its link")
				}
			})
		})
	}
}

func TestLinkTimeoutFollowsThePings(t *testing.T) {
	for announced, want := range map[int]time.Duration{
		0: silence, 1_000: time.Second + pingLate, 1<<24 - 1: silence,
	} {
		synctest.Test(t, func(t *testing.T) {
			own, other := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, other) }()
			_, ended := run(t, own, deaf)
			_, _ = other.Write(wire(0, kindPing, announced))
			began := time.Now()
			err := <-ended
			if got := time.Since(began).Truncate(100 * time.Millisecond); got != want ||
				!errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("next ping in %d ms: got %v after %v, want a timeout after %v", announced, err, got, want)
			}
		})
	}
}

func TestLinkEndsWithANodeThatSpeaksAndDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, other := net.Pipe()
		run(t, own, deaf)
		for began := time.Now(); time.Since(began) < 2*silence; time.Sleep(time.Second) {
			if _, err := other.Write(wire(0, kindPing, 0)); err != nil {
				return
			}
		}
		t.Error("the link stands")
	})
}

// FuzzLink: whatever comes, the link ends with its connection, and all its streams do.
func FuzzLink(f *testing.F) {
	f.Add(slices.Concat(wire(1, kindOpen, 0), wire(1, kindFrame, 1), []byte{7}, wire(1, kindCredit, 9),
		wire(0, kindPing, 0), wire(1, kindEnd, 0)))
	f.Fuzz(func(t *testing.T, b []byte) {
		own, other := net.Pipe()
		_, ended := run(t, own, echo)
		_, _ = other.Write(b)
		_ = other.Close()
		if <-ended == nil {
			t.Error("the link ended without a reason")
		}
	})
}
