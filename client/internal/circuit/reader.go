package circuit

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/transport/cellstream"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// read handles incoming cells until the circuit ends.
func (c *openCircuit) read() {
	defer c.cancel()
	asm := onion.Reassembler{Class: c.circ.Class}
	for {
		f, err := c.stream.Recv()
		if err != nil {
			c.end(fault.Wrap(fault.Unavailable, "use circuit", err))
			return
		}
		err = c.handle(*f, &asm)
		cellstream.Put(f)
		if err != nil {
			c.end(fault.Wrap(fault.Unavailable, "use circuit", err))
			return
		}
	}
}

func (c *openCircuit) handle(cell []byte, asm *onion.Reassembler) error {
	hop, b, err := c.circ.Open(cell)
	if err != nil {
		c.n.lost(c.purpose, c.path, hop)
	} else {
		err = c.handleControl(hop, b, asm)
	}
	if err != nil && hop == onion.Hops { // the storage node violated the protocol
		c.n.blame(c.path, hop, avoidFailed)
	}
	return err
}

// handleControl handles a decrypted payload from a hop.
func (c *openCircuit) handleControl(hop int, b []byte, asm *onion.Reassembler) error {
	p, err := onion.DecodePayload(b)
	if err != nil {
		return err
	}
	if hop == onion.Hops {
		c.heard.Add(1)
	} else {
		c.relays.Or(1 << hop)
	}
	switch p.Command {
	case onion.Drop:
		return nil
	case onion.Pong:
		if at := c.pingAt.Load(); hop == onion.Hops && p.Number() == uint64(at) {
			c.measured(time.Since(c.born) - time.Duration(at))
		}
		return nil
	case onion.ExtendFail:
		if hop < onion.Hops {
			c.n.lost(c.purpose, c.path, hop+1)
			return fault.New(fault.Unavailable, "", "hop %d lost hop %d", hop, hop+1)
		}
	case onion.Destroy:
		return fault.New(fault.Unavailable, "", "hop %d ended the circuit", hop)
	case onion.Resp, onion.Push, onion.End:
		if hop == onion.Hops {
			return c.stored(p, asm)
		}
	}
	return fault.New(fault.Invalid, "read circuit", "%v from hop %d", p.Command, hop)
}

// A circuit is replaced once slowPings pings in a row took at least slowMin and slower times its best round
// trip. One of its relays has become slow, which would otherwise affect an inbox circuit for hours.
const (
	slowPings = 2
	slowMin   = 1500 * time.Millisecond
	slower    = 4
)

// measured records how long a PING took. Only read calls it.
func (c *openCircuit) measured(rtt time.Duration) {
	c.rtt.Store(int64(rtt))
	if c.best == 0 || rtt < c.best {
		c.best = rtt
	}
	c.slow++
	if rtt < max(slowMin, slower*c.best)+c.n.queueDelay() {
		c.slow = 0
	}
	switch {
	case c.slow < slowPings:
	case c.purpose == PurposeInbox: // retiring would leave its subscription open for hours
		c.end(fault.New(fault.Unavailable, "use circuit", "the circuit has become slow"))
	default:
		c.retire()
	}
}

// stored handles a stream cell from the storage node.
func (c *openCircuit) stored(p onion.Payload, asm *onion.Reassembler) error {
	if p.Command == onion.End {
		c.finish(p.Stream, result{err: endOf(p.Data)})
		return nil
	}
	if p.Command == onion.Resp && c.credit.Add(1) >= creditBatch {
		notify.Wake(c.owed)
	}
	m, done, err := asm.Add(p)
	if err != nil {
		return err
	}
	c.mu.Lock()
	cl := c.calls[p.Stream]
	c.mu.Unlock()
	c.noteProgress(cl, done && !m.Continued)
	if !done {
		return nil
	}
	switch {
	case cl == nil || m.Command == onion.Push && cl.gone.Load(): // sent before our END arrived
	case m.Command == onion.Push && cl.pushes != nil:
		if cl.queued.Add(int64(c.circ.Class.Cells(len(m.Body)))) > onion.MaxPushCells &&
			len(cl.pushes) >= pushWindow {
			return fault.New(fault.Invalid, "read circuit", "more than %d pushes without an acknowledgement",
				len(cl.pushes))
		}
		cl.pushes <- new(m) // has room: each push is at least one cell
	case m.Command == onion.Resp && cl.pushes == nil:
		if len(cl.body)+len(m.Body) > maxAnswer {
			return fault.New(fault.Invalid, "read circuit", "answer of more than %d bytes", maxAnswer)
		}
		if cl.body == nil {
			cl.body = m.Body
		} else {
			cl.body = append(cl.body, m.Body...)
		}
		if !m.Continued {
			c.finish(m.Stream, result{body: cl.body})
		}
	default:
		return fault.New(fault.Invalid, "read circuit", "%v on the wrong stream", m.Command)
	}
	return nil
}

// noteProgress counts a cell of an answer or a push for cl, which may be nil. Circuits for files are left out:
// the line knows beforehand how large their answers are.
func (c *openCircuit) noteProgress(cl *call, complete bool) {
	if c.purpose == PurposeFile {
		return
	}
	if cl != nil {
		cl.came.Add(onion.CellSize)
	}
	if c.partial.IsZero() {
		c.partial = time.Now()
	} else if time.Since(c.partial) > slowArrival {
		c.n.line.noteArrival()
	}
	if complete {
		c.partial = time.Time{}
	}
}

// endOf returns the error of an END.
func endOf(data []byte) error {
	if data[0] == onion.EndDone {
		return fault.New(fault.Unavailable, "use circuit", "the storage node ended the stream")
	}
	e, err := envelope.DecodeFault(data[1:])
	if err != nil {
		return err
	}
	return e
}

// A circuit with a subscription is pinged at random intervals. Other idle circuits carry no traffic: a
// request detects a dead one soon enough.
const (
	pingMin   = 2 * time.Minute
	pingMax   = 6 * time.Minute
	pingAgain = 20 * time.Second // after a PING, to see whether it was answered
	missedMax = 2
)

func (c *openCircuit) pingPause() time.Duration {
	pause := pingMin + rand.N(pingMax-pingMin)
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	if c.n.ofGroups(c.key) {
		return pause * onion.GroupSlowdown
	}
	return pause
}

// runKeepalive sends credit when it is due, and periodic PINGs. It ends the circuit after missedMax PINGs
// without any incoming cell.
func (c *openCircuit) runKeepalive(ctx context.Context) {
	unanswered, heard := 0, int64(0)
	timer := time.NewTimer(c.pingPause())
	defer timer.Stop()
	for {
		select {
		case <-c.done:
			return
		case <-ctx.Done():
			c.end(nil)
			return
		case <-c.owed:
			if p, ok := c.creditCell(); ok {
				if err := c.cell(onion.Hops, p); err != nil {
					c.end(err)
				}
			}
		case <-timer.C:
			switch now := c.heard.Load(); {
			case unanswered > 0 && now != heard, unanswered == 0 && !c.subscribed():
				unanswered = 0
				timer.Reset(c.pingPause())
			case unanswered == missedMax:
				c.end(fault.New(fault.Unavailable, "use circuit", "%d PINGs without an answer", unanswered))
				return
			default:
				unanswered, heard = unanswered+1, now
				c.ping()
				timer.Reset(pingAgain + c.n.queueDelay())
			}
		}
	}
}
