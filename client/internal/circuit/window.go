package circuit

import (
	"cmp"
	"math/bits"
	"time"

	"github.com/starling-swarm/starling/onionrouter/onion"
)

// Large transfers share the line with messages, which wait behind whatever is queued there. So the bytes in
// flight follow the measured delay, as in Tor's congestion control (proposal 324): enough to fill the path, and
// a queue that is shorter than the path's own round trip.

const (
	// The first window is what the line seems to carry in a round trip, within these bounds.
	// That of uploads can grow before the first answer (queue.go).
	firstMin  = 2 * chunkBytes
	firstUp   = 8 * chunkBytes
	firstDown = 24 * chunkBytes
	// maxWindow is the maximum number of bytes in flight in one direction.
	maxWindow = 96 * chunkBytes
	// The window grows by a factor for each round trip, the higher the less transfers are delayed. Below
	// gainMin the line counts as full.
	gainMax = 4.0
	gainMin = 1.5
	// queueShare is the queue that is allowed on the line, as a share of a transfer's time without one.
	queueShare = 0.7
	// peakMargin keeps a window from settling below the rate of the line, at the cost of a short queue.
	peakMargin = 1.3
	// beyondMax bounds the queues at the nodes, as a multiple of the time that a transfer takes without any.
	beyondMax = 4
	// slowRate is the rate in bytes a second below which chunks are spaced out, and get connections of their own.
	slowRate = 10_000_000 / 8
	// localTrip is the round trip of the line below which the nodes are on this machine or next to it.
	localTrip = 5 * time.Millisecond
	// minPathTrip replaces shorter round trips, where processors and disks cause most of the delay. Such a
	// path needs no more than nearWindow. Its uploads are sent one at a time for yieldFor after a message,
	// since the next message would wait for them at the nodes.
	minPathTrip = 50 * time.Millisecond
	nearWindow  = 16 * chunkBytes
	yieldFor    = 3 * time.Second
)

// idleTime returns how long a transfer takes on an empty line, without its own bytes, given the round trip of
// its circuit. A write also waits for a majority.
func (l *line) idleTime(d *direction, trip time.Duration) time.Duration {
	trip = max(trip, minPathTrip)
	if d == &l.up {
		return trip * 5 / 4
	}
	return trip
}

// windowLocked returns how many bytes may be in flight when a transfer begins on a circuit with that round trip.
func (l *line) windowLocked(d *direction, trip time.Duration) int {
	window := l.measuredWindow(d, l.idleTime(d, trip).Seconds())
	switch {
	case trip >= minPathTrip:
		return min(window, maxWindow)
	case d == &l.up && time.Since(l.wrote) < yieldFor:
		return 0
	case !d.known():
		return firstMin // so that the first chunk arrives soon
	}
	return min(window, nearWindow)
}

// measuredWindow returns the window without its upper bounds, for transfers with an idleTime of idle seconds.
func (l *line) measuredWindow(d *direction, idle float64) int {
	if d.known() && d.full {
		// The transfer's own bytes count towards the queue.
		queue := max(d.peak*idle*queueShare-chunkBytes, 0)
		return int(min(d.peak*max(idle, d.beyond.Seconds())+queue, maxWindow))
	}
	most := firstDown
	if d == &l.up {
		most = firstUp
	}
	first := min(max(firstMin, l.burstRate()*idle), float64(most))
	if d.known() || d.backlog > 0 {
		return max(int(first), d.grown)
	}
	return int(first)
}

// growLocked updates the window after a transfer during which delivered bytes were transferred in total.
func (l *line) growLocked(t *transfer, took time.Duration, delivered int) {
	d := t.dir
	idle := l.idleTime(d, t.circuit.trip())
	if rate := l.burstRate(); !d.known() && d == &l.up && rate > 0 && rate < slowRate {
		d.full, d.peak, d.peaked = true, rate, time.Now() // known already: probing would only build a queue
	}
	if queued, ok := l.passingQueue(t.began); ok {
		own := l.chunkTime() // a ping may miss the chunk's own time on the line
		if d.full {
			// The line may be faster than peak, which the window itself limits.
			own = time.Duration(chunkBytes / (d.peak * peakMargin) * float64(time.Second))
		}
		idle = min(max(idle, took-queued-own), beyondMax*idle)
	}
	if l.rtt >= localTrip {
		d.beyond = (3*cmp.Or(d.beyond, idle) + idle) / 4
	}
	gain := min(gainMax, 2*float64(idle)/float64(max(took-idle, 1)))
	d.full, d.grown = d.full || gain < gainMin, max(d.grown, int(min(gain*float64(delivered), maxWindow)))
	// Samples are low whenever the sender had little to send, so the highest of some round trips counts.
	if sample := float64(delivered) / took.Seconds(); sample > d.peak || time.Since(d.peaked) > 3*idle {
		d.peak, d.peaked = max(sample, d.rate), time.Now()
	}
}

// roomIn returns how long t has to wait for the window: 0 if it fits, and false if another transfer must finish
// first. The oldest transfer in flight counts as arriving at the measured rate, so that on a slow line the window
// need not be a whole number of chunks.
func (l *line) roomIn(t *transfer) (wait time.Duration, ok bool) {
	d := t.dir
	window := l.windowLocked(d, t.circuit.trip())
	over := d.backlog - window
	switch {
	case d.backlog == 0:
		return 0, true
	case !d.known() || !d.full || window == 0:
		return 0, over < 0
	case over >= chunkBytes:
		return 0, false
	}
	onLine := func(n int) time.Duration { return time.Duration(float64(n) / d.peak * float64(time.Second)) }
	wait = onLine(over) - time.Since(d.measured)
	if d.peak < slowRate {
		// Chunks that are sent together arrive together, and the line would then idle for a round trip.
		wait = max(wait, onLine(t.size)*3/4-time.Since(d.started))
	}
	return max(wait, 0), true
}

// windows returns the bytes that may be in flight in each direction.
func (l *line) windows() (up, down int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.windowLocked(&l.up, l.path), l.windowLocked(&l.down, l.path)
}

// forget discards the rate measured with create packets: a new connection may be on another line.
func (l *line) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.burst = 0
}

// noteCreate records how long the guard took to answer a ping behind a create packet, and returns the part of
// it that was not the round trip. Its minimum is the time that the line needs for the packet, unless the line
// has become slower than the concurrent packets and TCP's slow start explain.
func (l *line) noteCreate(took time.Duration, packets int) (queued time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if queued = max(took-l.rtt, 1); l.burst == 0 || queued < l.burst {
		l.burst = queued
	} else if l.up.backlog+l.down.backlog == 0 {
		slowStart := time.Duration(2+bits.Len(uint(packets/4))) * l.rtt // a round trip more for twice the packets
		l.burst = max(l.burst, (queued-slowStart)/time.Duration(max(packets, 1)))
	}
	return queued
}

// burstRate returns the uplink's bytes a second as create packets show it, or 0. A line that lets short bursts
// pass seems faster than it is.
func (l *line) burstRate() float64 {
	if l.burst == 0 {
		return 0
	}
	return onion.CreateSize / l.burst.Seconds()
}

// slow reports whether the line is known to carry less than slowRate in a direction.
func (l *line) slow() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	below := func(d *direction) bool { return d.known() && d.full && d.peak < slowRate }
	if l.rtt < localTrip {
		return false
	}
	slowBurst := l.burst > 0 && l.burstRate() < slowRate
	return slowBurst || below(&l.up) || below(&l.down)
}

// fast reports whether the line was measured and is not slow.
func (l *line) fast() bool {
	l.mu.Lock()
	measured := l.burst > 0
	l.mu.Unlock()
	return measured && !l.slow()
}

// chunkTime returns how long a chunk takes at burstRate, or 0.
func (l *line) chunkTime() time.Duration { return l.burst * chunkBytes / onion.CreateSize }

// trip returns the circuit's round trip on an empty line.
func (c *openCircuit) trip() time.Duration {
	return max(c.via.took-time.Duration(c.via.queued.Load()), 0)
}
