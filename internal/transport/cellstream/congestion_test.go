package cellstream

import (
	"context"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
)

const (
	lineRate  = 2 * memnet.Mbit
	lineDelay = 20 * time.Millisecond
)

// A slowLine is a link over a line whose buffer has no limit. Frames that begin with 1 come back.
type slowLine struct {
	*memnet.Network
	near, far *Link
	received  atomic.Int64
	listener  net.Listener
}

func newSlowLine(t *testing.T) *slowLine {
	l := &slowLine{Network: memnet.New(1)}
	l.Shape(memnet.Quality{Delay: lineDelay, Rate: lineRate})
	var err error
	if l.listener, err = l.Host("far").Listen("tcp", ":1"); err != nil {
		t.Fatal(err)
	}
	x, y := l.connect(t)
	l.near, _ = run(t, x, deaf)
	l.far, _ = run(t, y, func(_ context.Context, s Stream) error {
		for {
			f, err := s.Recv()
			if err != nil {
				return err
			}
			l.received.Add(int64(len(*f)))
			if (*f)[0] == 1 {
				_ = s.Send(f) // the next Recv fails too
			}
		}
	})
	time.Sleep(time.Second)
	return l
}

func (l *slowLine) connect(t *testing.T) (near, far net.Conn) {
	near, err := l.Host("near").DialContext(t.Context(), "tcp", "far:1")
	if err == nil {
		far, err = l.listener.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	return near, far
}

// flood sends frames on several streams as fast as the link takes them.
func (l *slowLine) flood(t *testing.T, streams, size int) {
	for range streams {
		s := open(t, t.Context(), l.near)
		go func() {
			for f := make([]byte, size); s.Send(new(slices.Clone(f))) == nil; {
			}
		}()
	}
}

// use returns the share of the line that the link uses in the next ten seconds.
func (l *slowLine) use() float64 {
	before := l.received.Load()
	time.Sleep(10 * time.Second)
	return float64(l.received.Load()-before) / 10 / lineRate
}

func TestBulkStreamsFillALineAndDelayNothing(t *testing.T) {
	for _, size := range []int{msgSize, MaxFrame} {
		synctest.Test(t, func(t *testing.T) {
			l := newSlowLine(t)
			raft, peer := l.connect(t)
			l.flood(t, 10, size)
			time.Sleep(time.Minute)
			if got := l.use(); got < 0.6 {
				t.Errorf("frames of %d bytes use %.2f of the line, want most", size, got)
			}
			began := time.Now()
			_, _ = raft.Write([]byte{1})
			if _, err := peer.Read(make([]byte, 1)); err != nil || time.Since(began) > lineDelay+mailTarget {
				t.Errorf("a heartbeat beside frames of %d bytes: took %v, %v", size, time.Since(began), err)
			}
			mail, cell := open(t, t.Context(), l.near), Get(msgSize)
			began, (*cell)[0] = time.Now(), 1
			_ = mail.Send(cell)
			if _, err := mail.Recv(); err != nil || time.Since(began) > 3*lineDelay+mailTarget {
				t.Errorf("mail beside frames of %d bytes: took %v, %v", size, time.Since(began), err)
			}
			if l.near.Load().Full {
				t.Error("bulk streams have made the link full")
			}
		})
	}
}

func TestLinkAdaptsToALongerPath(t *testing.T) {
	for _, more := range []time.Duration{25 * time.Millisecond, 150 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			l := newSlowLine(t)
			l.flood(t, 4, msgSize)
			l.Shape(memnet.Quality{Delay: lineDelay + more, Rate: lineRate})
			time.Sleep(3 * foreignAfter)
			if got := l.use(); got < 0.6 {
				t.Errorf("%v longer: the link uses %.2f of the line, want most", more, got)
			}
		})
	}
}

func TestOnlyALinkThatAnswersHasLoad(t *testing.T) {
	for _, cut := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := newSlowLine(t)
			if cut {
				l.Partition("far")
			}
			l.flood(t, 200, msgSize)
			time.Sleep(2 * time.Second)
			if got, want := l.near.Load(), (Load{Slow: !cut, Full: !cut, WasFull: !cut}); got != want {
				t.Errorf("cut %t: got %+v, want %+v", cut, got, want)
			}
		})
	}
}

func TestPeerThatEchoesNoMarksIsNotThrottled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, y := net.Pipe()
		go io.Copy(io.Discard, y)
		l, _ := run(t, x, deaf)
		for i := range 100 {
			if err := open(t, t.Context(), l).Send(Get(MaxFrame)); err != nil {
				t.Fatalf("frame %d: %v", i, err)
			}
		}
	})
}

func TestLinkAdaptsToALongerRoute(t *testing.T) {
	for _, more := range []time.Duration{250 * time.Millisecond, 500 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			l := newSlowLine(t)
			l.Shape(memnet.Quality{Delay: lineDelay + more, Rate: lineRate})
			s := open(t, t.Context(), l.near)
			for range 600 {
				_ = s.Send(new(make([]byte, msgSize)))
				time.Sleep(time.Second)
			}
			idle := l.near.Load()
			l.flood(t, 4, msgSize)
			time.Sleep(time.Minute)
			if use := l.use(); idle.Slow || use < 0.5 {
				t.Errorf("%v more: the idle link is %+v and bulk uses %.2f of it, want no load and 0.5", more, idle, use)
			}
		})
	}
}

func TestFilesAloneDoNotMakeALinkFull(t *testing.T) {
	for _, size := range []int{msgSize, MaxFrame} {
		synctest.Test(t, func(t *testing.T) {
			l := newSlowLine(t)
			l.flood(t, 40, size)
			time.Sleep(30 * time.Second)
			for range 60 {
				time.Sleep(time.Second)
				if l.near.Load().Full {
					t.Fatalf("frames of %d bytes: the link is full", size)
				}
			}
		})
	}
}

func TestShortStallDelaysOnlyItsOwnBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSlowLine(t)
		fast := memnet.Quality{Delay: time.Millisecond}
		l.Shape(fast)
		s := open(t, t.Context(), l.near)
		burst := func(cells int) time.Duration {
			began, want := time.Now(), l.received.Load()+int64(cells*msgSize)
			for range cells {
				if err := s.Send(new(make([]byte, msgSize))); err != nil {
					t.Fatal(err)
				}
			}
			for l.received.Load() < want {
				time.Sleep(time.Millisecond)
			}
			return time.Since(began)
		}
		burst(1000) // makes the stream bulk, and opens the window
		time.Sleep(time.Second)
		burst(1)
		time.Sleep(time.Second)

		l.Shape(memnet.Quality{Delay: bulkTarget})
		burst(60)
		time.Sleep(2 * bulkTarget)
		burst(1) // its mark covers the burst
		l.Shape(fast)
		if took := burst(60); took > mailTarget {
			t.Errorf("the burst after the stall took %v, want at most %v", took, mailTarget)
		}
	})
}
