package callrelay

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
)

// A Conn is a client's allocation at a relay. It is safe for concurrent use.
type Conn struct {
	node    ident.NodeID
	ticket  callwire.CallTicket
	deliver func([]byte)
	line    *line
	stop    context.CancelFunc
	stopped chan struct{}
	opened  chan error // the relay's first verdict

	mu      sync.Mutex
	leg     *callwire.Leg
	hello   callwire.Frame
	refused bool
	report  func(callwire.Report) // nil: reports are dropped
}

// Dial opens an allocation with a ticket of the node. deliver receives each payload that is sent to the
// allocation, and must not block. ctx limits only the opening. Errors: Unavailable (no answer), and those of
// callwire.Refusal.Err.
func Dial(ctx context.Context, d Dialer, node *directory.Node, t callwire.CallTicket,
	deliver func(payload []byte)) (*Conn, error) {
	c := &Conn{node: node.ID, ticket: t, deliver: deliver, leg: callwire.NewLeg(t, true),
		hello: callwire.Frame{Op: callwire.OpHello}, stopped: make(chan struct{}), opened: make(chan error, 1)}
	rand.Read(c.hello.Nonce[:])
	c.line = newLine(d, node, c.greet, c.receive)
	var life context.Context
	life, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer close(c.stopped)
		c.line.run(life)
	}()
	var err error
	select {
	case err = <-c.opened:
	case <-ctx.Done():
		err = fault.New(fault.Unavailable, "reach call relay "+node.ID.Short(), "no answer by UDP or TLS")
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Conn) greet() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leg.Seal(c.hello)
}

func (c *Conn) send(f callwire.Frame) {
	c.mu.Lock()
	f.Nonce = c.hello.Nonce
	b := c.leg.Seal(f)
	c.mu.Unlock()
	c.line.send(b)
}

func (c *Conn) receive(b []byte) bool {
	kind, id, rest := callwire.Split(b)
	if id != c.ticket.ID {
		return false
	}
	c.mu.Lock()
	f, fresh, _ := c.leg.Open(b)
	newCookie := kind == callwire.TypeRetry && c.hello.Cookie != callwire.Cookie(rest)
	if newCookie {
		c.hello.Cookie = callwire.Cookie(rest)
	}
	c.refused = !fresh && (c.refused || kind == callwire.TypeRefusal)
	report := c.report
	c.mu.Unlock()
	switch {
	case kind == callwire.TypeRefusal:
		notify.Offer(c.opened, callwire.Refusal(rest[0]).Err())
	case newCookie: // perhaps a NAT has changed the address of this very connection
		c.line.send(c.greet())
	case fresh && f.Op == callwire.OpReady:
		notify.Offer(c.opened, nil)
	case fresh && f.Op == callwire.OpData:
		c.deliver(f.Payload)
	case fresh && f.Op == callwire.OpReport && report != nil:
		if r, ok := callwire.DecodeReport(f.Payload); ok {
			report(r)
		}
	}
	return fresh || kind == callwire.TypeRetry
}

// Node returns the relay.
func (c *Conn) Node() ident.NodeID { return c.node }

// Address returns where others reach this allocation.
func (c *Conn) Address() callwire.Address {
	return callwire.Address{Node: callwire.PrefixOf(c.node), Slot: c.ticket.Slot}
}

// Send sends a payload of at most callwire.MaxPayload bytes without blocking. It can be lost.
func (c *Conn) Send(to callwire.Address, payload []byte) {
	c.send(callwire.Frame{Op: callwire.OpData, To: to, Payload: payload})
}

// Lend begins, renews or ends a loan without blocking. It can be lost. From the first loan on, the relay delivers no
// payloads.
func (c *Conn) Lend(l callwire.Loan) {
	c.send(callwire.Frame{Op: callwire.OpLoan, Payload: l.Encode()})
}

// OnReport sets the function that receives the answers to loans. It must not block.
func (c *Conn) OnReport(report func(callwire.Report)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.report = report
}

// Lost reports whether the relay has ended the allocation, or an answer is overdue by more than patience.
func (c *Conn) Lost(patience time.Duration) bool {
	silence, _ := c.line.state()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.refused || silence > patience
}

// Transport returns "udp" or "tls".
func (c *Conn) Transport() string {
	if _, tls := c.line.state(); tls {
		return "tls"
	}
	return "udp"
}

// Close releases the allocation, and returns when the goroutines of c have ended.
func (c *Conn) Close() {
	c.send(callwire.Frame{Op: callwire.OpClose})
	c.stop()
	<-c.stopped
}
