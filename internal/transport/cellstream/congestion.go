package cellstream

import (
	"slices"
	"time"
)

// TCP fills whatever queue a line has, and Raft's heartbeats would wait there behind the cells. A link therefore keeps
// only as many bytes in flight as delay its round trip by a target. The window follows FAST TCP. It is measured with
// marks, numbered pings that follow frames and that the other end echoes.
const (
	mailTarget = 150 * time.Millisecond
	bulkTarget = 30 * time.Millisecond // lower, so that bulk streams yield to mail on all links of a line
	// A share is the queue, in bytes, that each link keeps beyond the target. It makes links divide a line evenly.
	mailShare = msgSize
	bulkShare = msgSize / 4
	// A window grows by up to maxGain in a round trip while there is no queue.
	maxGain     = 8
	heldGain    = 3        // while TCP's slow start is the limit, which more would not speed up
	firstWindow = 64 << 10 // with less, linking a device over idle links takes a round trip more
	staleAfter  = 10 * time.Second
	maxFlight   = 64 << 20

	markEvery = 25 * time.Millisecond
	maxRest   = time.Second
	maxMarks  = 256

	// A queue that outlasts foreignAfter is not the link's own, so yielding to it would only starve the link. Up to
	// maxForeign of it then counts as part of the path.
	foreignAfter = 10 * time.Second
	maxForeign   = 400 * time.Millisecond
	// More than that on a link with at most idleFlight bytes means a longer route, which is accepted in steps of routeStep.
	idleFlight = 4 * msgSize
	routeStep  = 25 * time.Millisecond
)

// congestion is the congestion control of one class of frames in one direction of a link.
type congestion struct {
	target time.Duration
	share  int
	base   *baseline  // shared by the lanes of a link
	tcp    *slowStart // likewise

	window   int       // bytes that may be in flight
	rested   time.Time // no frame is sent before; it makes a window smaller than a frame effective
	frame    int       // size of the newest frame
	flight   int
	unmarked int    // of flight
	marks    []mark // not yet echoed
	newest   mark

	// opening is set while the newest echo shows no queue. Frames then wait only for the window to grow.
	opening bool

	round period // ends with the echo of a mark that was sent in it
}

type mark struct {
	number uint64
	sent   time.Time
	bytes  int           // since the previous mark
	flight int           // when it was sent
	held   time.Duration // how long TCP's slow start may delay it
}

// A period summarizes echoes. Its shortest round trip shows a standing queue, and ignores a lost segment.
type period struct {
	began  time.Time
	rtt    time.Duration // the shortest; 0: there was no echo
	flight int           // the most
}

func (p *period) add(m mark, rtt time.Duration) {
	if p.rtt == 0 || rtt < p.rtt {
		p.rtt = rtt
	}
	p.flight = max(p.flight, m.flight)
}

// open reports whether another frame may be sent. It may exceed the window by less than a small cell.
func (c *congestion) open(size int, now time.Time) bool {
	return (c.flight+size < c.window+msgSize || len(c.marks) == 0) && !now.Before(c.rested)
}

// send counts a frame, and returns the number of the mark that must follow it, or 0.
func (c *congestion) send(size int, now time.Time) uint64 {
	if c.base.rtt == 0 {
		return 0
	}
	if now.Sub(c.newest.sent) >= staleAfter { // the line may have become busy
		c.window = min(c.window, firstWindow)
	}
	held := c.tcp.add(size, c.base.least, now)
	c.frame = size
	c.flight += size
	c.unmarked += size
	due := now.Sub(c.newest.sent) >= markEvery || c.unmarked >= c.window/4 || c.flight >= c.window
	if !due || len(c.marks) == maxMarks {
		return 0
	}
	return c.mark(now, held)
}

// mark returns the number of a new mark.
func (c *congestion) mark(now time.Time, held time.Duration) uint64 {
	c.newest = mark{number: c.newest.number + 1, sent: now, bytes: c.unmarked, flight: c.flight, held: held}
	c.marks = append(c.marks, c.newest)
	c.unmarked = 0
	return c.newest.number
}

// echo applies the echo of a mark, which covers the earlier ones. It returns the time that both spent in queues, or false
// if the mark is not awaited. held is the peer's estimate of the echo's delay in TCP slow start.
func (c *congestion) echo(number uint64, held time.Duration, now time.Time) (queued time.Duration, ok bool) {
	i := slices.IndexFunc(c.marks, func(m mark) bool { return m.number == number })
	if i < 0 {
		return 0, false
	}
	m := c.marks[i]
	for _, covered := range c.marks[:i+1] {
		c.flight -= covered.bytes
	}
	c.marks = slices.Delete(c.marks, 0, i+1)
	rtt := max(now.Sub(m.sent), 1)
	c.base.add(m, rtt, now)
	m.held += held
	rtt = max(rtt-m.held, c.base.rtt)
	c.adjust(m, rtt, now)
	// Only the last frame can have exceeded the window. The mark's other bytes fitted it before it shrank.
	if c.flight == 0 && c.frame > c.window {
		c.rested = now.Add(min(rtt*time.Duration(c.frame-c.window)/time.Duration(c.window), maxRest))
	}
	return rtt - c.base.rtt, true
}

// adjust sets the window. It starts from the bytes that were in flight, because only those have tested the line.
func (c *congestion) adjust(m mark, rtt time.Duration, now time.Time) {
	gain := min(maxGain, c.target.Seconds()/2/max(rtt-c.base.rtt, 1).Seconds())
	if m.held > 0 {
		gain = min(gain, heldGain)
	}
	c.opening = gain > 1
	if c.opening {
		c.window = max(c.window, int(min(gain*float64(m.flight), maxFlight)))
	}
	c.round.add(m, rtt)
	if m.sent.Before(c.round.began) {
		return
	}
	ratio := min(2, (c.base.rtt+c.target).Seconds()/c.round.rtt.Seconds())
	fitting := min(int(ratio*float64(min(c.window, c.round.flight)))+c.share, maxFlight)
	if ratio < 1 || fitting > c.window {
		c.window = fitting
	}
	c.round = period{began: now}
}

// A baseline is the round trip of a link without its own queue.
type baseline struct {
	rtt    time.Duration // 0: the other end has echoed no mark, and may never do so
	least  time.Duration // rtt without the queue of other traffic
	recent period        // lasts foreignAfter
}

func (b *baseline) add(m mark, rtt time.Duration, now time.Time) {
	if b.rtt == 0 {
		b.rtt, b.least = rtt, rtt
	}
	b.rtt, b.least = min(b.rtt, rtt), min(b.least, rtt)
	if b.recent.rtt == 0 {
		b.recent.began = now
	}
	b.recent.add(m, rtt)
	if now.Sub(b.recent.began) < foreignAfter {
		return
	}
	if m.flight <= idleFlight && b.recent.rtt > b.least+maxForeign {
		b.least += routeStep
		b.rtt = min(b.recent.rtt, b.least+maxForeign)
	}
	if yielded := m.flight <= MaxFrame; yielded && b.recent.rtt > b.rtt+3*bulkTarget/2 {
		b.rtt = min(b.recent.rtt, b.least+maxForeign)
	}
	b.recent = period{}
}
