package memnet

import "time"

const (
	// firstWindow is the congestion window, in packets, of a stream that is new or has been idle.
	firstWindow = 10
	// maxBuffer bounds the socket buffers of a stream, which grow with its window.
	maxBuffer = 4 << 20
)

// UseSlowStart gives the streams that are dialed from now on a congestion window, as Linux does by default. The window
// starts at ten packets, doubles in each round trip in which it is used, and shrinks again while the stream is idle
// or uses little of it. Each write takes at least one packet, unless it has to wait for the window.
func (n *Network) UseSlowStart() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slowStart = true
}

// A window is the congestion window of one direction of a stream. It only ever is in slow start: Quality has the
// effects of loss and of full buffers. Sizes are in packets.
type window struct {
	size    int
	flight  int
	unacked []burst
	newest  time.Time     // when the last packet was sent
	timeout time.Duration // for a retransmission, by the round trip of that packet

	peak      int // the largest flight of the current round trip
	peakUntil time.Time

	used      int // the largest flight since usedSince, when the window last was a limit or was reduced
	usedSince time.Time
}

// A burst is packets that are acknowledged together.
type burst struct {
	acked   time.Time
	packets int
}

// room applies the acknowledgements that have arrived, and returns how many packets may be sent.
func (w *window) room(now time.Time) int {
	for len(w.unacked) > 0 && !w.unacked[0].acked.After(now) {
		packets := w.unacked[0].packets
		w.unacked = w.unacked[1:]
		w.flight -= packets
		w.size = max(w.size, min(w.size+packets, 2*w.peak))
	}
	if w.flight == 0 && w.timeout > 0 { // restart after idle, RFC 2861
		timeouts := now.Sub(w.newest) / w.timeout
		if timeouts > 0 {
			w.size = max(w.size>>min(timeouts, 30), firstWindow)
			w.newest, w.usedSince, w.used = now, now, 0
		}
	}
	return w.size - w.flight
}

// send counts packets that will be acknowledged at the given time.
func (w *window) send(packets int, now, acked time.Time) {
	w.unacked = append(w.unacked, burst{acked, packets})
	w.flight += packets
	w.newest, w.timeout = now, acked.Sub(now)+retransmit
	if w.flight > w.peak || !now.Before(w.peakUntil) {
		w.peak, w.peakUntil = w.flight, acked
	}
	if w.size < 2*w.peak {
		w.used, w.usedSince = 0, now
		return
	}
	w.used = max(w.used, w.flight)
	if now.Sub(w.usedSince) >= w.timeout { // an unused window decays, RFC 2861
		w.size = (w.size + max(w.used, firstWindow)) / 2
		w.used, w.usedSince = 0, now
	}
}

// capacityLocked returns how many unread bytes the pipe holds before its writer blocks.
func (p *pipe) capacityLocked() int {
	if p.window == nil || p.link.limited() {
		return maxQueued
	}
	return min(max(maxQueued, 2*p.window.size*packetData), maxBuffer)
}

// flushLocked sends as much of the unsent data as the window allows, and the rest when acknowledgements arrive.
func (p *pipe) flushLocked() {
	now, back := time.Now(), p.back.delay()
	most := maxSegment / packetData // packets that are acknowledged together
	if p.link.limited() {
		most = 2
	}
	for len(p.unsent) > 0 {
		room := p.window.room(now)
		if room <= 0 {
			break
		}
		k := min(len(p.unsent), min(room, most)*packetData)
		due := p.dueLocked(k)
		p.queue = append(p.queue, segment{due: due, data: p.unsent[:k:k]})
		p.unsent = p.unsent[k:]
		p.window.send((k+packetData-1)/packetData, now, due.Add(back))
	}
	if len(p.unsent) == 0 {
		p.unsent = nil
		return
	}
	if p.flushing {
		return
	}
	p.flushing = true
	time.AfterFunc(p.window.unacked[0].acked.Sub(now), func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.flushing = false
		p.flushLocked()
		p.notifyLocked()
	})
}
