package circuit

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// Prepare builds a circuit for the purpose to the mailbox, unless there is one, so that the next Do finds it.
// It tries until ctx ends, as Do does.
func (n *Network) Prepare(ctx context.Context, purpose string, mailbox ident.MailboxID) error {
	for wait := retryMin; ; wait = retry.Double(wait, retryMin, retryMax) {
		_, err := n.circuit(ctx, n.keyFor(purpose, mailbox))
		if err == nil || !retryable(err) || !sleep(ctx, wait/2+n.jitter(wait/2)) {
			return err
		}
	}
}

// Timeouts and backoff of request attempts.
const (
	attemptTimeout = 8 * time.Second
	retryMin       = 50 * time.Millisecond
	retryMax       = time.Second
)

// Do sends one encoded request to mailbox and returns the response and the path of its circuit. An attempt
// with an unknown outcome, or one that the swarm could not serve, is retried on another circuit until ctx
// ends; the error is then Unavailable and wraps the last attempt's. Results of operations, including their
// errors, are in the response.
//
// An attempt that was given up can still be executed after Do has returned, for as long as its signature is valid. That includes
// one that was sent with a circuit which failed or lost to a hedge.
func (n *Network) Do(ctx context.Context, purpose string, mailbox ident.MailboxID, request []byte,
	sign SignFunc) (*envelope.Response, ident.Path, error) {
	for wait := retryMin; ; wait = retry.Double(wait, retryMin, retryMax) {
		resp, c, err := n.attempt(ctx, n.keyFor(purpose, mailbox), request, sign)
		if err == nil {
			err = n.answered(c, resp)
			if err == nil {
				return resp, c.hops(), nil
			}
		}
		if !retryable(err) {
			return nil, ident.Path{}, err
		}
		n.note(err)
		if !sleep(ctx, wait/2+n.jitter(wait/2)) {
			return nil, ident.Path{}, fault.Wrap(fault.Unavailable, "reach mailbox", n.explain(err))
		}
	}
}

// Elsewhere routes later requests to mailbox away from the replicas used so far, if there are others, to get
// a second opinion. If doubted replicas are given, only those are avoided, and for longer. Existing
// subscriptions are not moved.
func (n *Network) Elsewhere(mailbox ident.MailboxID, doubted ...ident.NodeID) {
	n.mu.Lock()
	if g := n.groups[mailbox]; g != nil {
		g.shun = g.storage
	}
	var asked []*openCircuit
	for k, s := range n.pool {
		sharedRequests := s.mailboxes[mailbox] && !k.shared.subscriptions
		carriesRequests := k.mailbox == mailbox || sharedRequests
		if !carriesRequests || s.current() == nil {
			continue
		}
		avoided := k.purpose != PurposeCheck
		if len(doubted) > 0 {
			avoided = slices.Contains(doubted, s.c.path.Storage)
		}
		if avoided {
			asked = append(asked, s.c)
		}
	}
	n.mu.Unlock()
	for _, c := range asked {
		n.blame(c.path, onion.Hops, avoidAsked)
		c.retire()
	}
	for _, id := range doubted {
		n.avoid(asStorage(id), avoidDoubted)
	}
}

func (n *Network) attempt(ctx context.Context, k key, request []byte,
	sign SignFunc) (*envelope.Response, *openCircuit, error) {
	queued := timeoutExtension{ctx: ctx, since: time.Now()}
	queued.set(n.queueDelay()) // a create packet queues like any cell
	p := payload{onion.Req, request, sign}
	c, early, err := n.circuitFor(ctx, k, p)
	queued.end()
	if err != nil {
		return nil, nil, err
	}
	resp, by, err := n.exchange(ctx, k, c, p, early)
	if early != nil && err == nil && errors.Is(resp.Err(), fault.Unauthenticated) {
		// It was signed before the circuit's hops could correct the clock.
		return n.exchange(ctx, k, c, p, nil)
	}
	return resp, by, err
}

// exchange sends a request, unless early has, and returns the response and the circuit that carried it: c or a parallel one.
func (n *Network) exchange(ctx context.Context, k key, c *openCircuit, p payload,
	early *earlyCall) (*envelope.Response, *openCircuit, error) {
	t, err := n.line.begin(ctx, c, len(p.bytes))
	if err != nil {
		return nil, nil, err
	}
	if t != nil && k.storage.IsZero() && k.shared == (lane{}) {
		var done func()
		c, done = n.spread(ctx, k, c)
		defer done()
		n.probeQueue(c.via)
	}
	limited, cancel := stall.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	var b []byte
	if early != nil {
		b, err = c.await(limited, func() (uint16, *call, error) { return early.stream, early.call, nil })
	} else {
		b, err = c.do(limited, n.signedFor(p, c.path.Storage, c.circ))
	}
	n.line.end(t, len(b), err == nil)
	if err != nil {
		if ctx.Err() == nil && retryable(err) && c.usable() { // the replica is too slow, or ended the stream
			n.leave(c)
		}
		return nil, nil, err
	}
	resp, err := envelope.DecodeResponse(b)
	if err != nil { // malformed: retry at another replica
		n.leave(c)
		return nil, nil, fault.Wrap(fault.Unavailable, "reach mailbox", err)
	}
	n.served(c)
	n.busy.served(c.path.Guard)
	return resp, c, nil
}

// leave routes new requests away from the circuit's replica, which failed to serve one.
func (n *Network) leave(c *openCircuit) {
	n.blame(c.path, onion.Hops, avoidStorage)
	n.doubt(c.key.mailbox)
	c.failed.Store(true)
	c.retire()
}

// answered returns any error in a response that concerns routing rather than an operation.
func (n *Network) answered(c *openCircuit, resp *envelope.Response) error {
	for i := range resp.Results {
		e := resp.Results[i].Err
		if e == nil {
			continue
		}
		switch e.Kind {
		case fault.WrongSwarm:
			n.leave(c)
			n.wantVersion(e.Version)
			return e
		case fault.Unavailable:
			n.leave(c)
			return e
		}
	}
	n.note(nil)
	return nil
}

var errClosed = fault.New(fault.Unavailable, "reach cluster", "the network was shut down")

// retryable reports whether err is a transport or routing error. Context errors arrive wrapped as
// Unavailable.
func retryable(err error) bool {
	if errors.Is(err, errClosed) || errors.Is(err, fault.ErrNotAdmitted) {
		return false
	}
	switch fault.KindOf(err) {
	case fault.Unavailable, fault.WrongSwarm:
		return true
	}
	return false
}
