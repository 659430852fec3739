package cellstream

import (
	"sync/atomic"
	"time"
)

// A stream's window is the bytes that it may send beyond those that its receiver has read. The receiver
// enlarges it with extra credit, up to growth times the bytes read in one round trip of the link.
const (
	window    = 64 << 10 // initial size
	maxWindow = 1 << 20
	growth    = 4
)

// MaxBacklog is the memory that a Backlog allows, in bytes.
const MaxBacklog = 32 << 20

// A Backlog bounds the memory of enlarged windows, over all links of a node. It counts only frames that wait for
// a reader beyond their stream's first window, so an idle stream costs nothing. No window grows while half of
// MaxBacklog is in use, and a stream that would exceed it ends. The zero value is ready.
type Backlog struct{ bytes atomic.Int64 }

// inflow is the receiving side of a stream's flow control. All sizes are costs of frames.
type inflow struct {
	backlog *Backlog
	extra   int // growth of the window so far
	queued  int // received and not yet read
	taken   int // read and not yet returned as credit
	charged int // to backlog

	recent int // read since began
	began  time.Time
}

// fits reports whether the sender had credit for a frame.
func (f *inflow) fits(size int) bool { return f.queued+f.taken+size <= window+f.extra }

// arrive counts a frame, and reports whether the node has memory for it.
func (f *inflow) arrive(size int) bool {
	f.queued += size
	return f.queued <= window || f.charge(f.queued-window) <= MaxBacklog
}

// charge sets the stream's share of the backlog, and returns the total.
func (f *inflow) charge(n int) int64 {
	n, f.charged = n-f.charged, n
	return f.backlog.bytes.Add(int64(n))
}

// take accounts for a frame that was read, and returns the credit to send now. rtt is 0 if it is unknown.
func (f *inflow) take(size int, rtt time.Duration) (credit int) {
	f.queued -= size
	if f.charged > 0 {
		f.charge(max(f.queued-window, 0))
	}
	if f.taken += size; f.taken < window/4 {
		return 0
	}
	credit, f.taken = f.taken, 0
	if now := time.Now(); now.Sub(f.began) >= rtt {
		f.began, f.recent = now, 0
	}
	f.recent += credit
	more := min(growth*f.recent, maxWindow) - window - f.extra
	if more > 0 && rtt > 0 && f.charged == 0 && f.backlog.bytes.Load() < MaxBacklog/2 {
		f.extra += more
		credit += more
	}
	return credit
}
