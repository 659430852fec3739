package core

import (
	"context"
	"sync"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// builder is a Network that can build circuits before they are needed. The methods are not part of Network,
// because other modules can implement that.
type builder interface {
	Prepare(ctx context.Context, purpose string, mailbox ident.MailboxID) error
	Warm(purpose string, mailbox ident.MailboxID, check bool, besides ...ident.NodeID)
	WarmTransfer(mailbox ident.MailboxID, chunks int)
	WindowGrew() <-chan struct{}
	SubscribeEarly(ctx context.Context, mailbox ident.MailboxID, build func() []byte, sign SignFunc,
		established func(ident.NodeID), handle func(envelope.Envelope) error) error
}

// Subscribe is Network.Subscribe, but sends the subscription together with a new circuit if it can. build must have no
// effects, and may be called more than once. established is called with the circuit's replica before handle.
func (c *Core) Subscribe(ctx context.Context, mailbox ident.MailboxID, build func() []byte, key account.Signer,
	established func(ident.NodeID), handle func(envelope.Envelope) error) error {
	if b, ok := c.Net.(builder); ok {
		return b.SubscribeEarly(ctx, mailbox, build, SignWith(key), established, handle)
	}
	return c.Net.Subscribe(ctx, mailbox, build, Observing(SignWith(key), established), handle)
}

// Warm starts building the circuit for an upcoming request and returns immediately.
func (c *Core) Warm(purpose string, mailbox ident.MailboxID) { c.warm(purpose, mailbox, false) }

// WarmPair is Warm for a request that a second replica will confirm.
func (c *Core) WarmPair(purpose string, mailbox ident.MailboxID) { c.warm(purpose, mailbox, true) }

// WarmTransfer is Warm for so many chunks of a file.
func (c *Core) WarmTransfer(mailbox ident.MailboxID, chunks int) {
	if b, ok := c.Net.(builder); ok {
		b.WarmTransfer(mailbox, chunks)
	}
}

// WindowGrew returns a channel that is closed when a window of the network next grows although no transfer has finished.
// It is nil for a network whose windows do not.
func (c *Core) WindowGrew() <-chan struct{} {
	if b, ok := c.Net.(builder); ok {
		return b.WindowGrew()
	}
	return nil
}

// WarmSync is WarmPair for confirming the own mailbox. It excludes the replicas that sent the unconfirmed
// part.
func (c *Core) WarmSync() {
	var tail Unconfirmed
	c.View(func(tx *store.Tx) error {
		tail, _ = UnconfirmedOf(tx)
		return nil
	})
	c.warm(PurposeInbox, c.Mailbox, true, tail.by...)
}

func (c *Core) warm(purpose string, mailbox ident.MailboxID, check bool, besides ...ident.NodeID) {
	if b, ok := c.Net.(builder); ok {
		b.Warm(purpose, mailbox, check, besides...)
	}
}

// Reach returns once a replica of the own mailbox, which need not exist, has answered. The client time is
// set by then. Errors: those of Request.
func (c *Core) Reach(ctx context.Context) error {
	if b, ok := c.Net.(builder); ok {
		return clockError(b.Prepare(ctx, PurposeInbox, c.Mailbox))
	}
	_, _, err := c.Request(ctx, PurposeInbox, &envelope.Request{Mailbox: c.Mailbox,
		Ops: []envelope.Op{envelope.Info{}}}, nil)
	if IsGone(err) {
		return nil
	}
	return err
}

// onSign is the context key of a function that Request calls with each replica that it signs for.
type onSign struct{}

// A SecondOpinion is a request to a second replica that runs concurrently with the request to the first.
type SecondOpinion struct {
	start sync.Once
	stop  context.CancelFunc
	done  chan struct{}

	resp *envelope.Response
	by   ident.NodeID
	err  error
}

// AskAlongside returns the context for a Request of the given purpose. As soon as that request has its
// replica, r goes to another one, as with Ask. The caller must close the SecondOpinion.
func (c *Core) AskAlongside(ctx context.Context, purpose string, r *envelope.Request,
	key account.Signer) (context.Context, *SecondOpinion) {
	c.WarmPair(purpose, r.Mailbox)
	asking, stop := context.WithCancel(ctx)
	o := &SecondOpinion{stop: stop, done: make(chan struct{})}
	return context.WithValue(ctx, onSign{}, func(first ident.NodeID) {
		o.start.Do(func() {
			go func() {
				defer close(o.done)
				o.resp, o.by, o.err = c.Ask(asking, r, key, first)
			}()
		})
	}), o
}

// Wait returns the second replica's response. It returns nil if there is none, or if it came from first, the
// replica that answered the first request.
func (o *SecondOpinion) Wait(first ident.NodeID) *envelope.Response {
	o.start.Do(func() { close(o.done) })
	<-o.done
	if o.by == first {
		return nil
	}
	return o.resp
}

// Close cancels the request if it is still in flight.
func (o *SecondOpinion) Close() {
	o.stop()
	o.Wait(ident.NodeID{})
}
