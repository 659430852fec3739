package circuit

import (
	"time"
)

// A transfer can be slow because the client's line is saturated, or because of delays after the guard: Raft,
// and TCP slow start between nodes. Only the first is a reason to send less. Pings to the guard distinguish
// the two.

// queueSamples is how many answers are kept; they cover more than a transfer's lifetime.
const queueSamples = 32

// lineQueue holds the delays that pings have measured on the line. line.mu guards it.
type lineQueue struct {
	probing bool
	asked   time.Time // of the ping that is unanswered; zero: none
	samples []queueSample
}

type queueSample struct {
	at    time.Time
	delay time.Duration
}

// passingQueue returns the longest delay on the line since a time. ok is false unless the line was also seen
// empty: a standing queue may be longer than pings show, since they overtake data buffered in this process.
func (l *line) passingQueue(since time.Time) (longest time.Duration, ok bool) {
	if !l.queue.asked.IsZero() {
		longest = max(time.Since(l.queue.asked)-l.rtt, 0)
	}
	for _, s := range l.queue.samples {
		if s.at.After(since) {
			longest, ok = max(longest, s.delay), ok || s.delay < l.rtt/2
		}
	}
	return longest, ok
}

// probeQueue pings the guard, one ping at a time, for as long as transfers are in flight.
func (n *Network) probeQueue(p *plan) {
	l := &n.line
	l.mu.Lock()
	start := !l.queue.probing && l.rtt >= localTrip
	l.queue.probing = l.queue.probing || start
	l.mu.Unlock()
	if !start {
		return
	}
	n.spawn(func() {
		for more := true; more; {
			l.mu.Lock()
			pause := min(max(l.chunkTime()/2, minPathTrip), time.Second) // pings stay a small share of the traffic
			l.mu.Unlock()
			sleep(n.ctx, pause)
			l.mu.Lock()
			l.queue.asked = time.Now()
			l.mu.Unlock()
			more = l.notePing(n.ping(n.ctx, p.guard, p.main) == nil)
		}
	})
}

// notePing records the end of a ping, and reports whether another is wanted.
func (l *line) notePing(answered bool) (more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	q := &l.queue
	if answered {
		delay := max(time.Since(q.asked)-l.rtt, 0)
		q.samples = append(q.samples[max(len(q.samples)+1-queueSamples, 0):], queueSample{time.Now(), delay})
		// Uploads have left the line long before they are answered, so their window need not wait for that.
		up := &l.up
		if delay < l.rtt/2 && up.started.Before(q.asked) && up.backlog >= firstUp && !(up.known() && up.full) {
			up.grown = max(up.grown, 2*up.backlog)
			l.admitLocked(up)
			l.grew.Fire()
		}
	}
	q.asked, q.probing = time.Time{}, answered && l.up.backlog+l.down.backlog > 0
	return q.probing
}

// WindowGrew returns a channel that is closed when a window of Status next grows although no transfer has finished.
func (n *Network) WindowGrew() <-chan struct{} { return n.line.grew.Watch() }
