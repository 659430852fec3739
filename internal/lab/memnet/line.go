package memnet

import (
	"math"
	"time"
)

// Mbit is one megabit a second, as a Quality's Rate.
const Mbit = 1_000_000 / 8

// Sizes of a TCP/IP packet on Ethernet, in bytes.
const (
	packetData   = 1_448
	packetHeader = 52
)

// line is one direction of a host's connection to the network.
type line struct {
	free  time.Time // when all queued data will have been sent
	bytes int64
	extra int64 // of the headers and acknowledgements that TCP/IP would add
}

// pass queues size bytes at the given time and returns when their transmission ends.
func (l *line) pass(at time.Time, size, rate int) time.Time {
	l.bytes += int64(size)
	packets := (size + packetData - 1) / packetData
	l.extra += int64(packets+(packets+1)/2) * packetHeader // every second packet is acknowledged
	if rate == 0 || size == 0 {
		return at
	}
	if l.free.Before(at) {
		l.free = at
	}
	l.free = l.free.Add(time.Duration(size) * time.Second / time.Duration(rate))
	return l.free
}

// transmitLocked counts size bytes and returns how long the slower of the two hosts' lines takes to carry them.
func (l *link) transmitLocked(size int) time.Duration {
	now, from, to := time.Now(), l.ends[0], l.ends[1]
	sent := from.up.pass(now, size, l.net.lineLocked(from).Rate)
	received := to.down.pass(now, size, l.net.lineLocked(to).Rate)
	return max(sent.Sub(now), received.Sub(now))
}

// congested returns the bytes a second that TCP reaches on a link with loss, by the formula of Mathis et al., and
// the link's delay. The rate is 0 if there is no such limit.
func (l *link) congested() (rate int, delay time.Duration) {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	q := l.qualityLocked()
	if q.Loss == 0 || q.Delay == 0 || l.ends[0] == l.ends[1] {
		return 0, 0
	}
	return int(packetData * math.Sqrt(1.5/q.Loss) / (2 * q.Delay).Seconds()), q.Delay
}

// buffers reports whether a line of the link has a limited buffer, and whether one is full.
func (l *link) buffers() (limited, full bool) {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	for i, line := range []*line{&l.ends[0].up, &l.ends[1].down} {
		if most := l.net.lineLocked(l.ends[i]).Queue; most > 0 {
			limited, full = true, full || time.Until(line.free) >= most
		}
	}
	return limited, full
}

func (n *Network) lineLocked(h *Host) Quality {
	if q, ok := n.special[h]; ok {
		return q
	}
	return n.usual
}

// Traffic returns how many bytes of streams and packets the host has sent to other hosts, and how many were
// sent to it.
func (h *Host) Traffic() (sent, received int64) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.up.bytes, h.down.bytes
}

// WireBytes returns the host's Traffic in both directions, with the headers and acknowledgements of TCP/IP.
func (h *Host) WireBytes() int64 {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	return h.up.bytes + h.up.extra + h.down.bytes + h.down.extra
}

// limited reports whether a line of the link has a limited rate.
func (l *link) limited() bool {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	return l.net.lineLocked(l.ends[0]).Rate > 0 || l.net.lineLocked(l.ends[1]).Rate > 0
}

// delay returns the one-way delay of the link, without jitter and queues.
func (l *link) delay() time.Duration {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	return l.qualityLocked().Delay
}
