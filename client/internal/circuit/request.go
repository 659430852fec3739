package circuit

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// Timeouts of a pending request.
const (
	probeAfter = time.Second             // minimum silence before a PING is sent
	probeWait  = 1500 * time.Millisecond // further silence until the circuit is dead; longer on a slow link
)

// do sends one request and returns its response. When ctx ends the request is canceled, and its outcome is
// unknown. The time that the line needs for it and for the client's other transfers extends the timeouts of
// ctx (package stall).
func (c *openCircuit) do(ctx context.Context, body []byte) ([]byte, error) {
	return c.await(ctx, func() (uint16, *call, error) { return c.start(ctx, onion.Req, body) })
}

// start opens a stream with a request or a subscription, as soon as the circuit has room for it.
func (c *openCircuit) start(ctx context.Context, cmd onion.Command, body []byte) (uint16, *call, error) {
	if err := c.acquireStream(ctx); err != nil {
		return 0, nil, err
	}
	cl := newCall(cmd)
	stream, err := c.open(cmd, body, cl)
	if fault.KindOf(err) == fault.Unavailable {
		c.end(err)
	} else if err != nil {
		<-c.slots
	}
	return stream, cl, err
}

// await is like do for the request that start sends or has sent.
func (c *openCircuit) await(ctx context.Context, start func() (uint16, *call, error)) ([]byte, error) {
	queued := timeoutExtension{ctx: ctx, since: time.Now()}
	defer queued.end()
	delay := c.n.line.delaySince(queued.since, c.purpose)
	atNodes := c.n.nodeDelay() // half of it for the request, and half for the PINGs
	queued.set(delay + c.untilVerdict(atNodes))
	stream, cl, err := start()
	if err != nil {
		return nil, err
	}
	heard := c.heard.Load()
	var probed time.Time // zero: no PING is unanswered
	probe := time.NewTimer(c.answerWait())
	defer probe.Stop()
	ask := time.NewTimer(c.answerWait() * 2 / 3) // in time to save the PINGs
	defer ask.Stop()
	for {
		select {
		case r := <-cl.result:
			return r.answer()
		case <-c.done:
			select {
			case r := <-cl.result: // arrived before the circuit ended
				return r.answer()
			default:
				return nil, c.ended()
			}
		case <-ctx.Done():
			c.giveUp(stream, cl)
			return nil, fault.Wrap(fault.Unavailable, "use circuit", ctx.Err())
		case <-ask.C:
			c.n.askBusy(c.via)
			ask.Reset(c.answerWait())
		case <-probe.C:
			// Never revoke an extension that was already used.
			delay = max(c.n.line.delaySince(queued.since, c.purpose), min(delay, time.Since(queued.since)))
			atNodes = max(atNodes, c.n.nodeDelay())
			queued.set(delay + c.untilVerdict(atNodes) + atMinRate(int(min(cl.came.Load(), maxAnswer))))
			switch now := c.heard.Load(); {
			case now != heard:
				heard, probed = now, time.Time{}
			case probed.IsZero() && time.Since(queued.since) < delay+atNodes/2:
				// The request may still be queued, and PINGs would only lengthen the queue.
			case probed.IsZero():
				probed = time.Now()
				c.ping()
				c.pingRelays()
				c.n.spawn(func() { c.guardResponds(ctx) }) // detects a dead connection meanwhile
			case time.Since(probed) >= c.pongWait()+delay+atNodes/2:
				c.fellSilent(ctx)
			}
			if probed.IsZero() {
				probe.Reset(c.answerWait())
			} else {
				probe.Reset(probeWait / 3)
			}
		}
	}
}

// untilVerdict returns the extension of a request's timeout for a delay at the nodes. The probe has to end first: a timeout
// blames the storage node, also for a guard that drops cells.
func (c *openCircuit) untilVerdict(atNodes time.Duration) time.Duration {
	if atNodes == 0 {
		return 0
	}
	return atNodes + c.answerWait() + c.pongWait()
}

// answerWait is how long a request waits before the circuit is probed. A write takes up to one and a half round
// trips.
func (c *openCircuit) answerWait() time.Duration { return max(probeAfter, 2*c.via.took) }

// guardResponds is Network.responds for the circuit's connection.
func (c *openCircuit) guardResponds(ctx context.Context) bool {
	return c.via.conn == nil || c.n.responds(ctx, c.via.guard, c.via.conn)
}

// pongWait is how long the answer to a PING may take on an idle line.
func (c *openCircuit) pongWait() time.Duration {
	return max(probeWait, slowness*max(time.Duration(c.rtt.Load()), c.via.took))
}

func (c *openCircuit) ping() {
	at := int64(time.Since(c.born))
	c.pingAt.Store(at)
	if err := c.cell(onion.Hops, onion.U64(onion.Ping, 0, uint64(at))); err != nil {
		c.end(err)
	}
}

// pingRelays pings the middle and the exit to find out how far cells get.
func (c *openCircuit) pingRelays() {
	c.relays.Store(0)
	for hop := 2; hop < onion.Hops; hop++ {
		if err := c.cell(hop, onion.U64(onion.Ping, 0, 0)); err != nil {
			c.end(err)
		}
	}
}

// fellSilent ends a silent circuit and blames the hop after the last relay that responded.
func (c *openCircuit) fellSilent(ctx context.Context) {
	cells := c.heard.Load()
	if c.relays.Load() == 0 && !c.guardResponds(ctx) || c.heard.Load() != cells {
		return // the line is at fault; if it is dead, the circuit ends with the connection
	}
	switch heard := c.relays.Load(); {
	case heard&(1<<3) != 0:
		c.n.suspect(c.path.Exit, c.path.Storage)
		c.n.blame(c.path, onion.Hops, avoidStorage)
	case heard&(1<<2) != 0:
		c.n.lost(c.purpose, c.path, 3)
	default:
		c.n.lost(c.purpose, c.path, 2)
	}
	c.end(fault.New(fault.Unavailable, "use circuit", "it fell silent"))
}
