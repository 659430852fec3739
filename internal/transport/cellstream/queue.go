package cellstream

import (
	"context"
	"math"
	"slices"
	"time"
)

// A link has one lane for mail and one for bulk, each with its own window. A relay cannot tell files from mail, so a stream
// counts as bulk while it has sent much recently.
const (
	mailLane = iota
	bulkLane
	lanes

	bulkBytes    = 32 << 10
	bulkHalfLife = 10 * time.Second
)

// A lane queues frames for its window. A stream has at most one frame there, so streams take turns. Link.mu guards it.
type lane struct {
	congestion
	queue []*turn
	// due has a mark, or 0, for each frame that has had its turn and is not written yet. Senders take them in the order in
	// which they write: a mark that overtook earlier frames would hide their delay.
	due      []uint64
	rest     *time.Timer // ends congestion.rested; may be nil
	unechoed uint64      // the newest mark of the other end's lane that is not echoed yet; 0: none
}

// A turn is a frame's place in a lane.
type turn struct {
	stream *linkStream
	size   int
	since  time.Time

	granted bool
}

// activity is a decaying count of the bytes that a stream has sent.
type activity struct {
	bytes float64
	at    time.Time
}

// add counts a frame, and returns its lane. The count is capped, so that a stream is bulk for at most a half-life too long.
func (a *activity) add(size int, now time.Time) int {
	a.bytes = min(a.bytes*math.Exp2(-now.Sub(a.at).Seconds()/bulkHalfLife.Seconds())+float64(size), 2*bulkBytes)
	a.at = now
	if a.bytes > bulkBytes || size == MaxFrame { // only files have large cells
		return bulkLane
	}
	return mailLane
}

// markOf returns the number by which the other end knows a mark of lane i, or 0 for 0.
func markOf(i int, number uint64) uint64 {
	if number == 0 {
		return 0
	}
	return number*lanes + uint64(i)
}

// awaitTurnLocked waits until s may send a frame, or has ended. It returns the lane whose next mark is due, or nil.
func (s *linkStream) awaitTurnLocked(size int) *lane {
	l, now := s.link, time.Now()
	i := s.activity.add(size, now)
	lane := &l.lanes[i]
	if len(lane.queue) == 0 && lane.open(size, now) {
		lane.due = append(lane.due, markOf(i, lane.send(size, now)))
		return lane
	}
	t := &turn{stream: s, size: size, since: now}
	lane.queue = append(lane.queue, t)
	l.grantLocked(i)
	for !t.granted && !s.ended {
		s.changed.Wait()
	}
	if !t.granted {
		lane.queue = slices.DeleteFunc(lane.queue, func(other *turn) bool { return other == t })
		return nil
	}
	return lane
}

// takeMark removes the next mark that is due in a lane. The caller holds l.writing.
func (l *Link) takeMark(from *lane) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	mark := from.due[0]
	from.due = slices.Delete(from.due, 0, 1)
	return mark
}

// echoLocked applies the echo of a mark.
func (l *Link) echoLocked(mark uint64) {
	i, now := int(mark%lanes), time.Now()
	held := l.echoHeld
	l.echoHeld = 0
	if queued, ok := l.lanes[i].echo(mark/lanes, held, now); ok {
		if len(l.lanes[mailLane].queue) == 0 {
			l.load.noteWait(0, now)
		}
		l.load.noteEcho(queued, l.lanes[i].base.least, now)
		l.grantLocked(i)
	}
}

// grantLocked grants the turns that fit the window of lane i.
func (l *Link) grantLocked(i int) {
	lane, now := &l.lanes[i], time.Now()
	for len(lane.queue) > 0 && lane.open(lane.queue[0].size, now) {
		t := lane.queue[0]
		lane.queue[0] = nil
		lane.queue = lane.queue[1:]
		t.granted = true
		lane.due = append(lane.due, markOf(i, lane.send(t.size, now)))
		t.stream.changed.Broadcast()
		waited := now.Sub(t.since)
		if lane.opening {
			waited = 0
		}
		if i == mailLane {
			l.load.noteWait(waited, now)
		} else if waited >= slowDelay {
			l.load.slow = now
		}
	}
	if len(lane.queue) == 0 || !now.Before(lane.rested) || lane.rest != nil {
		return
	}
	lane.rest = time.AfterFunc(lane.rested.Sub(now), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		lane.rest = nil
		l.grantLocked(i)
	})
}

// echoMarks echoes the newest mark of each lane until ctx ends. The reader cannot, because it must never block.
func (l *Link) echoMarks(ctx context.Context) {
	for {
		select {
		case <-l.marked:
		case <-ctx.Done():
			return
		}
		for i := range l.lanes {
			l.mu.Lock()
			mark := l.lanes[i].unechoed
			l.lanes[i].unechoed = 0
			held := l.tcp.wait(time.Now()).Milliseconds()
			l.mu.Unlock()
			if mark == 0 {
				continue
			}
			// An error ends the whole link.
			if held > 0 {
				_ = l.write(pingHeld|uint64(held), kindPing, 0, nil)
			}
			_ = l.write(pingEcho|mark, kindPing, 0, nil)
		}
	}
}
