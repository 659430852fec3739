package circuit

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

const (
	// minRate is the lowest rate that timeouts allow for, in bytes a second: half of a 64 kbit/s line. It also
	// bounds how long a node can hold a request by answering slowly.
	minRate = 4_000
	// slowArrival is how long an answer or a push may take from its first cell on before the line counts as busy.
	slowArrival = 250 * time.Millisecond
	// largeBytes is the size from which a request or an answer delays others noticeably.
	largeBytes = 16_000
	// chunkBytes is the size of a file chunk on the line, and the flow-control window of a circuit.
	chunkBytes = 4 * onion.BulkSize
	// overtaking is how much later than a request a transfer may begin and still get in front of it.
	overtaking = time.Second
	// rateExpiry is how long a measured rate is used; the machine may be on another network by then.
	rateExpiry = time.Minute
)

// line estimates the client's connection to the network, which all circuits share. It has two uses. Chunks of
// files wait until the line can carry them soon, so that its queue stays short (window.go). Also, the time
// that the client's own transfers need is not held against a node: every timeout is longer by delay.
type line struct {
	mu       sync.Mutex
	up, down direction
	arriving time.Time                        // when a cell of a slow response or push last arrived
	finished struct{ began, ended time.Time } // the transfer that was answered last
	rtt      time.Duration                    // of the newest dial or a quicker ping; 0: none yet
	burst    time.Duration                    // see noteCreate; 0: unknown
	path     time.Duration                    // round trip of the circuit of the newest transfer
	wrote    time.Time                        // when a message was last sent during an upload
	queue    lineQueue
	turns    int              // transfers admitted so far
	grew     notify.Broadcast // fires when a window grows before any transfer has finished
}

// direction is the state of one direction of the line.
type direction struct {
	backlog   int           // bytes in flight
	delivered int           // bytes of all finished transfers
	rate      float64       // bytes a second
	measured  time.Time     // zero: the rate is unknown
	grown     int           // the window until the line is found full
	beyond    time.Duration // recent duration of transfers, without their wait for the line
	peak      float64       // the highest recent sample of the rate
	peaked    time.Time     // when that was
	started   time.Time     // when the newest transfer began
	full      bool          // transfers have met a queue
	pace      *time.Timer   // admits the next transfer; may be nil
	cautious  bool          // a file or a failure followed the last measurement
	waiting   []*transfer
}

// A transfer is one large request, or one that expects a chunk as its answer.
type transfer struct {
	dir      *direction
	circuit  *openCircuit
	size     int
	admitted chan struct{}
	began    time.Time
	before   int // dir.delivered when it began
}

func (d *direction) known() bool { return !d.measured.IsZero() && time.Since(d.measured) < rateExpiry }

// delay returns how long the backlog takes at half the measured rate, or at minRate if there is none. A
// single message first tries without a delay, so that a silent node is detected as quickly as with a short
// one.
func (d *direction) delay() time.Duration {
	rate := float64(minRate)
	if d.known() {
		rate = max(rate, d.rate/2)
	} else if !d.cautious && d.backlog < 2*largeBytes+chunkBytes {
		return 0
	}
	return time.Duration(float64(d.backlog) / rate * float64(time.Second))
}

// quiet reports whether no transfer is in flight or waiting.
func (l *line) quiet() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.up.backlog+l.down.backlog+len(l.up.waiting)+len(l.down.waiting) == 0
}

// trip returns the round trip to a node, or 0 if it is not known.
func (l *line) trip() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rtt
}

func (l *line) noteTrip(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rtt = d
}

// atMinRate returns how long n bytes take on the slowest line.
func atMinRate(n int) time.Duration { return time.Duration(n) * (time.Second / minRate) }

// delay returns how long a cell may queue behind the client's own transfers now.
func (l *line) delay() time.Duration {
	var d time.Duration
	if l.receiving() {
		d = atMinRate(chunkBytes)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return d + l.up.delay() + l.down.delay()
}

// receiving reports whether an answer or a push is arriving slowly. Its cells come in bursts of a TLS record.
func (l *line) receiving() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.arriving) < atMinRate(largeBytes)
}

// delaySince is like delay for a request that started at began, counted from then. It restarts whenever an
// earlier transfer finishes, because the line is then still draining the queue ahead of the request. A chunk
// always gets its time at minRate: the rate can drop at any moment, and retrying is costly.
func (l *line) delaySince(began time.Time, purpose string) time.Duration {
	d := l.delay()
	if purpose == PurposeFile {
		d = max(d, atMinRate(chunkBytes))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.finished.began.Before(began.Add(overtaking)) && l.finished.ended.After(began) {
		d += l.finished.ended.Sub(began)
	}
	return d
}

// noteArrival records that a response or push of unknown size is arriving slowly.
func (l *line) noteArrival() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.arriving = time.Now()
}

// begin accounts for a request of size bytes on c. On a circuit for files it first waits for room, which does
// not count against the timeouts of ctx. It returns nil for a small request. Errors: Unavailable (ctx or the
// circuit ended).
func (l *line) begin(ctx context.Context, c *openCircuit, size int) (*transfer, error) {
	file := c.purpose == PurposeFile
	t := &transfer{dir: &l.up, circuit: c, size: size, admitted: make(chan struct{})}
	if size < largeBytes {
		if !file {
			l.noteSmall(c.purpose)
			return nil, nil
		}
		t.dir, t.size = &l.down, chunkBytes
	}
	l.mu.Lock()
	if c.trip() > l.path { // the first window grows with the path
		l.grew.Fire()
	}
	l.path = c.trip()
	if file {
		t.dir.cautious = true
		t.dir.waiting = append(t.dir.waiting, t)
		l.admitLocked(t.dir)
	} else {
		l.startLocked(t)
	}
	l.mu.Unlock()
	// The transfers in front of this one have timeouts of their own.
	wait := timeoutExtension{ctx: ctx, since: time.Now()}
	wait.set(24 * time.Hour)
	defer wait.end()
	var err error
	select {
	case <-t.admitted:
		return t, nil
	case <-c.done:
		err = c.ended()
	case <-ctx.Done():
		err = fault.Wrap(fault.Unavailable, "use circuit", ctx.Err())
	}
	l.end(t, 0, false)
	return nil, err
}

// noteSmall records a request that is too small to be a transfer.
func (l *line) noteSmall(purpose string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if purpose == purposeSend && l.up.backlog > 0 {
		l.wrote = time.Now()
	}
}

// admitLocked starts the waiting transfers that fit. Circuits take turns, so that a file for a swarm that does
// not answer cannot keep other files waiting.
func (l *line) admitLocked(d *direction) {
	for len(d.waiting) > 0 {
		next := slices.MinFunc(d.waiting, func(a, b *transfer) int { return a.circuit.turn - b.circuit.turn })
		wait, ok := l.roomIn(next)
		if ok && wait > 0 {
			l.admitAfterLocked(d, wait)
		}
		if !ok || wait > 0 {
			return
		}
		d.waiting = slices.DeleteFunc(d.waiting, func(t *transfer) bool { return t == next })
		l.startLocked(next)
	}
}

func (l *line) admitAfterLocked(d *direction, wait time.Duration) {
	if d.pace != nil {
		d.pace.Stop()
	}
	d.pace = time.AfterFunc(wait, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.admitLocked(d)
	})
}

func (l *line) startLocked(t *transfer) {
	if t.dir.backlog == 0 && !t.dir.known() {
		t.dir.grown = 0
	}
	l.turns++
	t.circuit.turn = l.turns
	t.began, t.before = time.Now(), t.dir.delivered
	t.dir.backlog, t.dir.started = t.dir.backlog+t.size, t.began
	close(t.admitted)
}

// end finishes a transfer, which may be nil. If it was answered, with answer bytes, it provides a sample of
// the rate: the bytes of all transfers that finished during its lifetime.
func (l *line) end(t *transfer, answer int, answered bool) {
	if t == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	d := t.dir
	defer l.admitLocked(d)
	if i := slices.Index(d.waiting, t); i >= 0 {
		d.waiting = slices.Delete(d.waiting, i, i+1)
		return
	}
	d.backlog -= t.size
	took := max(time.Since(t.began), time.Millisecond)
	switch {
	case !answered && min(took, time.Since(d.measured)) > probeAfter:
		d.measured, d.cautious = time.Time{}, true // nothing arrived: the line may have become slower
	case answered && (d == &l.up || answer >= largeBytes):
		if d == &l.up {
			answer = t.size
		}
		d.delivered += answer
		sample := float64(d.delivered-t.before) / took.Seconds()
		if !d.known() {
			d.rate, d.peak, d.beyond, d.full = sample, 0, 0, false
		}
		d.rate = min((d.rate+sample)/2, 2*sample) // follow a sharp drop immediately
		l.growLocked(t, took, d.delivered-t.before)
		d.measured, d.cautious = time.Now(), false
		l.finished.began, l.finished.ended = t.began, d.measured
	}
}

// timeoutExtension extends the timeouts of a context by the time spent waiting for the line.
type timeoutExtension struct {
	ctx     context.Context
	since   time.Time
	granted time.Duration
}

// set changes the extension to d in total.
func (e *timeoutExtension) set(d time.Duration) {
	stall.Extend(e.ctx, d-e.granted)
	e.granted = d
}

// end revokes the unused part of the extension.
func (e *timeoutExtension) end() { e.set(min(e.granted, time.Since(e.since))) }
