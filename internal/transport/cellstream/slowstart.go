package cellstream

import "time"

// tcpFirstWindow is TCP's initial congestion window of ten segments, which cells do not fill.
const tcpFirstWindow = 5 * msgSize

// A slowStart predicts how long bytes wait in the socket for TCP's congestion window. That wait delays marks like a queue on
// the line, but it ends sooner if the link sends more, and is no sign of load.
//
// It assumes that TCP can send half as much again in a round trip as in the one before. A link that sends at a steady rate
// therefore has no such wait, and sees all of its queue. TCP can double its window, but counts packets, which small messages do
// not fill.
type slowStart struct {
	flight departures // in the round trip before newest
	acked  departures // in the round trip before that
	newest time.Time  // when the last byte leaves the socket; may be in the future
}

// departures lists when frames leave the socket.
type departures struct {
	list  []departure
	bytes int
}

type departure struct {
	at   time.Time
	size int
}

func (d *departures) push(next departure) {
	d.list = append(d.list, next)
	d.bytes += next.size
}

// pop removes the first departure, unless there is none at or before a time.
func (d *departures) pop(by time.Time) (first departure, ok bool) {
	if len(d.list) == 0 || d.list[0].at.After(by) {
		return first, false
	}
	first = d.list[0]
	d.list = d.list[1:]
	d.bytes -= first.size
	return first, true
}

// add counts a frame that is written now, and returns its wait.
func (s *slowStart) add(size int, rtt time.Duration, now time.Time) time.Duration {
	at := now.Add(s.wait(now))
	for {
		s.advance(at, rtt)
		if s.flight.bytes == 0 || s.flight.bytes+size <= max(tcpFirstWindow, 3*s.acked.bytes/2) {
			break
		}
		at = s.flight.list[0].at.Add(rtt)
	}
	s.flight.push(departure{at, size})
	s.newest = at
	return at.Sub(now)
}

// wait returns how long a message that is written now waits behind the frames.
func (s *slowStart) wait(now time.Time) time.Duration { return max(s.newest.Sub(now), 0) }

// advance applies the acknowledgements that arrive up to a time.
func (s *slowStart) advance(to time.Time, rtt time.Duration) {
	for {
		d, ok := s.flight.pop(to.Add(-rtt))
		if !ok {
			break
		}
		s.acked.push(d)
	}
	for {
		if _, ok := s.acked.pop(to.Add(-2 * rtt)); !ok {
			return
		}
	}
}
