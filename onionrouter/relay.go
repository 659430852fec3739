package onionrouter

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/cellstream"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// extendTimeout returns how long hop j waits for the CREATED of hop j + 1. It shrinks along the path, so that
// the hop before an unresponsive node reports the failure. rtt is that of the link to the next hop, and serves
// as an estimate for the later links.
func extendTimeout(hop int, rtt time.Duration) time.Duration {
	return max(1600*time.Millisecond-time.Duration(hop-1)*200*time.Millisecond,
		2*time.Duration(onion.Hops-hop)*rtt)
}

// patientTimeout replaces extendTimeout while nodes are busy. A hop may use it only if all hops before it do, because
// one of those would otherwise report an honest node.
func patientTimeout(hop int) time.Duration {
	return 25*time.Second - time.Duration(hop-1)*4*time.Second
}

// relay serves a circuit as one of its hops 1 to 3.
func (c *circuit) relay(cr *onion.Create, forward chan<- func(cellstream.Frame) bool) {
	next, created, ok := c.extend(cr, func(next cellstream.Stream) {
		forward <- func(f cellstream.Frame) bool { return c.relayFromClient(f, next) }
	})
	if c.ctx.Err() != nil {
		// The previous hop has ended the circuit, perhaps with a corrupt early cell. A report would blame the next hop.
		cellstream.Put(created)
		return
	}
	if !ok || c.created(created, onion.StatusOK) != nil { // an invalid CREATED counts as no answer
		c.r.failed.Add(1)
		_ = c.created(cellstream.Get(onion.CellSize), onion.StatusExtendFail)
		return
	}
	// A Send that the client does not read unblocks only when this returns and the stream closes.
	c.r.running.Go(func() { c.relayToClient(next) })
	<-c.ctx.Done()
}

// relayToClient moves cells towards the client, until one of the two links ends.
func (c *circuit) relayToClient(next cellstream.Stream) {
	defer c.cancel()
	for {
		f, err := next.Recv()
		if err == nil {
			err = c.backward(f)
		}
		if err != nil {
			if c.ctx.Err() == nil {
				c.r.failed.Add(1)
				_ = c.reply(onion.Payload{Command: onion.ExtendFail})
			}
			return
		}
	}
}

// backward wraps a cell and sends it towards the client.
func (c *circuit) backward(f cellstream.Frame) error {
	c.back.Lock()
	defer c.back.Unlock()
	if err := c.hop.Backward(*f); err != nil {
		cellstream.Put(f)
		return err
	}
	return c.send(f)
}

// relayFromClient handles one cell from the client's side; false ends the circuit.
func (c *circuit) relayFromClient(f cellstream.Frame, next cellstream.Stream) bool {
	mine, err := c.hop.Forward(*f)
	if err != nil {
		cellstream.Put(f)
		return false
	}
	if mine == nil {
		if next.Send(f) != nil {
			// extend or relayToClient sees the same failure and notifies the client before it ends the circuit.
			<-c.ctx.Done()
			return false
		}
		return true
	}
	defer cellstream.Put(f)
	p, err := onion.DecodePayload(mine)
	if err != nil {
		return false
	}
	switch p.Command {
	case onion.Ping:
		return c.reply(onion.U64(onion.Pong, 0, p.Number())) == nil
	case onion.Drop:
		return true
	}
	return false // DESTROY, or a command that is invalid at a relay
}

// extend opens the stream to the next hop and returns it with the frame that holds its CREATED. It calls sent as soon as
// the create packet is on its way, so that early cells can follow it.
func (c *circuit) extend(cr *onion.Create, sent func(cellstream.Stream)) (next cellstream.Stream, created cellstream.Frame, ok bool) {
	ctx, cancel := context.WithCancel(c.ctx) // ends with the circuit, if not earlier
	var rtt time.Duration
	if link := c.r.links.newest(cr.Next); link != nil {
		rtt = link.RTT()
	}
	timeout := extendTimeout(cr.Hop, rtt)
	patient := (cr.Hop == 1 || cellstream.Patient(ctx)) && c.r.Busy()
	if patient {
		timeout = patientTimeout(cr.Hop)
	}
	slow := time.AfterFunc(timeout, cancel)
	// The storage node extends nothing, and a guard must not be able to mark circuits for it.
	next, err := c.r.dial(cellstream.WithPatient(ctx, patient && cr.Hop+1 < onion.Hops), cr.Next)
	if err == nil {
		f := cellstream.Get(onion.CreateSize)
		if err = onion.Pad(rand.Reader, *f, cr.Inner); err == nil {
			err = next.Send(f)
		} else {
			cellstream.Put(f)
		}
	}
	if err == nil {
		sent(next)
		created, err = next.Recv()
	}
	if !slow.Stop() || err != nil || len(*created) != onion.CellSize {
		cancel()
		cellstream.Put(created)
		return nil, nil, false
	}
	return next, created, true
}

// dial opens a circuit's stream to a node. A stream to this node itself bypasses the network.
func (r *Router) dial(ctx context.Context, node ident.NodeID) (cellstream.Stream, error) {
	if node == r.cfg.Self {
		return r.handover(ctx), nil
	}
	if link := r.linkTo(node); link != nil {
		if s, err := link.Open(ctx); err == nil {
			return s, nil
		}
	}
	if r.links.isSilent(node) {
		return nil, errEnded
	}
	cc, err := r.cfg.DialPeer(ctx, node)
	if err != nil {
		return nil, err
	}
	return cellstream.Open(ctx, cc)
}

// handover serves the next hop of a circuit at this node, over a pipe that closes when either side ends.
func (r *Router) handover(ctx context.Context) cellstream.Stream {
	ctx, cancel := context.WithCancel(ctx)
	there, back := make(chan cellstream.Frame, pipeFrames), make(chan cellstream.Frame, pipeFrames)
	r.running.Go(func() {
		defer cancel()
		_ = r.serve(ctx, pipe{ctx, there, back}, entry{}) // always errEnded
	})
	return pipe{ctx, back, there}
}

// pipeFrames is the capacity of a pipe, 64 KiB like a stream's window.
const pipeFrames = 32

// pipe is one end of a stream inside the process.
type pipe struct {
	ctx context.Context
	in  <-chan cellstream.Frame
	out chan<- cellstream.Frame
}

func (p pipe) Send(f cellstream.Frame) error {
	select {
	case p.out <- f:
		return nil
	case <-p.ctx.Done():
		cellstream.Put(f)
		return errEnded
	}
}

func (p pipe) Recv() (cellstream.Frame, error) {
	select {
	case f := <-p.in:
		return f, nil
	default:
	}
	select {
	case f := <-p.in:
		return f, nil
	case <-p.ctx.Done():
		select {
		case f := <-p.in: // deliver frames that were sent before the close
			return f, nil
		default:
			return nil, errEnded
		}
	}
}
