package circuit

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/cellstream"
	"github.com/starling-swarm/starling/onionrouter/onion"
	"github.com/starling-swarm/starling/onionrouter/paths"
)

const (
	maxAnswer   = envelope.MaxPage + 64<<10 // bytes of one answer
	creditBatch = 256                       // RESP cells that one CREDIT gives back
	pushWindow  = 32                        // PUSH messages without an ACK, whatever their size
	maxStream   = 1<<16 - 2*onion.MaxStreams
)

// openCircuit is an established circuit. Its read goroutine decrypts cells and blocks only on the stream;
// runKeepalive sends flow-control credit and keepalives. Requests send from their callers' goroutines.
type openCircuit struct {
	n       *Network
	purpose string
	key     key
	path    paths.Path
	via     *plan // the plan that it was built from
	born    time.Time
	life    time.Duration // how long it accepts new streams
	stream  cellstream.Stream
	cancel  context.CancelFunc
	circ    *onion.Circuit
	slots   chan struct{} // one for each stream that may be open
	done    chan struct{} // closed when the circuit has ended

	send cellstream.Lock // cells must be sent in the order of encryption
	last uint16          // highest stream number so far; under send

	mu      sync.Mutex
	calls   map[uint16]*call
	retired bool
	cause   error // why it ended

	credit  atomic.Int32  // RESP cells to give back
	owed    chan struct{} // wakes runKeepalive to send credit
	heard   atomic.Int64  // cells received from the storage node
	relays  atomic.Uint32 // a bit for each earlier hop that has responded
	pingAt  atomic.Int64  // when the newest PING was sent, nanoseconds since born
	rtt     atomic.Int64  // of the newest PING, or of the create packet
	best    time.Duration // lowest round trip; see measured
	slow    int           // PINGs in a row that were slow
	failed  atomic.Bool   // its replacement is a retry
	exhaust atomic.Bool   // stream numbers are used up
	turn    int           // of its last transfer; under line.mu
	partial time.Time     // since when an answer or a push is incomplete; only read uses it
}

// call is one stream: a request or a subscription.
type call struct {
	gone   atomic.Bool          // the caller has given up
	came   atomic.Int64         // bytes of the answer's cells so far
	body   []byte               // of the answer so far
	result chan result          // gets the one result of a request or the end of a subscription
	pushes chan *onion.Received // subscriptions
	queued atomic.Int64         // cells in pushes
}

func newCall(cmd onion.Command) *call {
	cl := &call{result: make(chan result, 1)}
	if cmd == onion.Sub {
		cl.pushes = make(chan *onion.Received, onion.MaxPushCells)
	}
	return cl
}

type result struct {
	body []byte
	err  error
}

// answer returns the result of a request. Errors of its operations are in the response; an error in r means
// that the storage node has no response.
func (r result) answer() ([]byte, error) {
	if r.err != nil {
		return nil, fault.Wrap(fault.Unavailable, "use circuit", r.err)
	}
	return r.body, nil
}

func (n *Network) newOpenCircuit(ctx context.Context, cancel context.CancelFunc, k key, p *plan,
	s cellstream.Stream, circ *onion.Circuit) (*openCircuit, error) {
	c := &openCircuit{
		n: n, purpose: k.purpose, key: k, path: p.path, via: p, best: p.took, born: time.Now(),
		stream: s, cancel: cancel, circ: circ,
		slots: make(chan struct{}, onion.MaxStreams), done: make(chan struct{}), owed: make(chan struct{}, 1),
		calls: map[uint16]*call{}, life: sendLife, send: cellstream.NewLock(),
	}
	c.rtt.Store(int64(p.took))
	if k.purpose == PurposeInbox {
		c.life = inboxMin + n.jitter(inboxMax-inboxMin)
	}
	if p.opening != nil {
		p.opening.handOver(c)
	}
	if !n.spawn(c.read) {
		cancel()
		return nil, errClosed
	}
	n.spawn(func() { c.runKeepalive(ctx) })
	return c, nil
}

func (c *openCircuit) hops() ident.Path {
	return ident.Path{c.path.Guard, c.path.Middle, c.path.Exit}
}

func (c *openCircuit) info(purpose string) Info {
	return Info{
		Purpose: purpose, Path: c.hops(), Storage: c.path.Storage, Age: time.Since(c.born),
		RTT: time.Duration(c.rtt.Load()), Relaxed: c.path.Broken.Words(),
	}
}

// usable reports whether the circuit accepts new streams.
func (c *openCircuit) usable() bool {
	select {
	case <-c.done:
		return false
	default:
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.retired && !c.exhaust.Load() && time.Since(c.born) < c.life
}

// tooShort reports whether the circuit has fewer relays than d demands, or has long had fewer than d offers.
func (c *openCircuit) tooShort(d *directory.Directory) bool {
	hops := c.hops()
	relays := len(slices.Compact(hops[:]))
	return relays < d.ShortestPath() ||
		relays < min(len(hops), d.Relays()) && time.Since(c.born) > sendLife-2*maintainEvery
}

// subscribed reports whether a subscription is open.
func (c *openCircuit) subscribed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cl := range c.calls {
		if cl.pushes != nil {
			return true
		}
	}
	return false
}

// idle reports whether no stream is open.
func (c *openCircuit) idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.calls) == 0
}

// retire stops accepting new streams and ends the circuit once the open ones have ended. A lane of subscriptions
// ends at once: its last group would otherwise hold on to a whole circuit.
func (c *openCircuit) retire() {
	c.mu.Lock()
	c.retired = true
	idle := len(c.calls) == 0
	c.mu.Unlock()
	if idle || c.key.shared.subscriptions {
		c.end(nil)
	}
}

// end ends the circuit; every stream gets the cause.
func (c *openCircuit) end(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.done:
		return
	default:
	}
	if cause != nil {
		c.failed.Store(true)
		c.n.doubt(c.key.mailbox)
	} else {
		cause = fault.New(fault.Unavailable, "use circuit", "it was retired")
	}
	c.cause = cause
	close(c.done)
	c.cancel()
}

func (c *openCircuit) ended() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cause
}

// cell sends one payload to a hop.
func (c *openCircuit) cell(hop int, p onion.Payload) error {
	c.send.Lock()
	defer c.send.Unlock()
	f := cellstream.Get(c.circ.Class.CellSize())
	p.Put(c.circ.Payload(*f, hop))
	return c.sendLocked(f, hop)
}

func (c *openCircuit) sendLocked(f cellstream.Frame, hop int) error {
	c.circ.Seal(*f, hop)
	if err := c.stream.Send(f); err != nil {
		return fault.Wrap(fault.Unavailable, "use circuit", err)
	}
	return nil
}

// open starts a stream with a message. The caller must have taken a slot.
func (c *openCircuit) open(cmd onion.Command, body []byte, cl *call) (stream uint16, err error) {
	m, err := onion.NewMessage(c.circ.Class, cmd, 0, body)
	if err != nil {
		return 0, err
	}
	first := true
	for m.Left() > 0 {
		c.send.Lock()
		if first {
			// Assign the number and send the first cell under one lock: the storage node requires increasing
			// stream numbers.
			if stream, err = c.register(cl); err != nil {
				c.send.Unlock()
				return 0, err
			}
			m.SetStream(stream)
			first = false
		}
		f := cellstream.Get(c.circ.Class.CellSize())
		m.Next(c.circ.Payload(*f, onion.Hops))
		err := c.sendLocked(f, onion.Hops)
		c.send.Unlock()
		if err != nil {
			return stream, err
		}
	}
	return stream, nil
}

// register assigns a stream number to cl. c.send must be held.
func (c *openCircuit) register(cl *call) (uint16, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cause != nil {
		return 0, c.cause
	}
	stream := c.last + 2
	if c.last == 0 {
		stream = 1
	}
	c.last = stream
	if stream >= maxStream {
		c.exhaust.Store(true)
	}
	c.calls[stream] = cl
	return stream, nil
}

// acquireStream waits for a free stream slot.
func (c *openCircuit) acquireStream(ctx context.Context) error {
	select {
	case c.slots <- struct{}{}:
		return nil
	case <-c.done:
		return c.ended()
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, "use circuit", ctx.Err())
	}
}

// finish delivers a stream's result and frees its slot. It ignores unknown streams.
func (c *openCircuit) finish(stream uint16, r result) {
	c.mu.Lock()
	cl, ok := c.calls[stream]
	delete(c.calls, stream)
	over := c.retired && len(c.calls) == 0
	c.mu.Unlock()
	if !ok {
		return
	}
	cl.result <- r // buffered; a stream has one result
	<-c.slots
	if over {
		c.end(nil)
	}
}

// creditCell returns the CREDIT that is due; false if none is.
func (c *openCircuit) creditCell() (onion.Payload, bool) {
	n := c.credit.Swap(0)
	if n == 0 {
		return onion.Payload{}, false
	}
	return onion.Payload{Command: onion.Credit, Data: binary.BigEndian.AppendUint32(nil, uint32(n))}, true
}
