package circuit

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// Subscribe sends the encoded subscription that build returns to mailbox and calls handle for every envelope,
// in order. Envelopes are acknowledged in batches after handle has returned. It blocks until ctx ends, the
// circuit dies, the storage node ends the subscription, or handle fails, and returns the cause. The caller
// then resubscribes from its stored cursor.
func (n *Network) Subscribe(ctx context.Context, mailbox ident.MailboxID, build func() []byte, sign SignFunc,
	handle func(envelope.Envelope) error) error {
	k, release := n.subscriptionKey(mailbox)
	defer release()
	c, err := n.circuit(ctx, k)
	if err != nil {
		n.note(err)
		return err
	}
	n.follows(mailbox, c)
	return n.subscribeOn(ctx, c, payload{onion.Sub, build(), sign}, nil, handle)
}

// SubscribeEarly is like Subscribe, but may send the subscription before its circuit is established. build and sign must
// therefore have no effects, and may be called more than once. established is called with the circuit's replica before handle.
func (n *Network) SubscribeEarly(ctx context.Context, mailbox ident.MailboxID, build func() []byte, sign SignFunc,
	established func(ident.NodeID), handle func(envelope.Envelope) error) error {
	k, release := n.subscriptionKey(mailbox)
	defer release()
	p := payload{onion.Sub, build(), sign}
	c, early, err := n.circuitFor(ctx, k, p)
	if err != nil {
		n.note(err)
		return err
	}
	n.follows(mailbox, c)
	established(c.path.Storage)
	if early != nil && !bytes.Equal(p.bytes, build()) { // the cursor has moved meanwhile
		early.abandon()
		early = nil
	}
	if early != nil {
		accepted := false
		err := n.subscribeOn(ctx, c, p, early, func(e envelope.Envelope) error {
			accepted = true
			return handle(e)
		})
		if accepted || !errors.Is(err, fault.Unauthenticated) {
			return err
		}
		// It was signed before the circuit's hops could correct the clock.
	}
	p.bytes = build()
	return n.subscribeOn(ctx, c, p, nil, handle)
}

// follows records that c carries the subscription to a mailbox.
func (n *Network) follows(mailbox ident.MailboxID, c *openCircuit) {
	n.doubt(mailbox) // a replica without a leader accepts a subscription too
	n.noteSubscription(mailbox, c.path.Storage)
}

// subscribeOn sends a subscription, unless early has, and runs it until it ends.
func (n *Network) subscribeOn(ctx context.Context, c *openCircuit, p payload, early *earlyCall,
	handle func(envelope.Envelope) error) (err error) {
	var stream uint16
	var cl *call
	if early != nil {
		stream, cl = early.stream, early.call
	} else if stream, cl, err = c.start(ctx, onion.Sub, n.signedFor(p, c.path.Storage, c.circ)); err != nil {
		return err
	}
	err = c.consume(ctx, stream, cl, handle)
	c.giveUp(stream, cl)
	switch {
	case ctx.Err() != nil:
		return fault.Wrap(fault.Unavailable, "subscribe", ctx.Err())
	case fault.KindOf(err) == fault.WrongSwarm:
		n.leave(c)
		n.wantVersion(versionOf(err))
	case fault.KindOf(err) == fault.Unavailable, fault.KindOf(err) == fault.Corrupt:
		n.leave(c)
	}
	return err
}

// ackEvery is how many pushes one ACK covers. An ACK only returns credit, and its cell costs every hop as
// much as a push, so acknowledging each push would double the relays' load for a message to a large group.
const ackEvery = pushWindow / 4

// consume passes pushes to handle until the subscription ends.
func (c *openCircuit) consume(ctx context.Context, stream uint16, cl *call,
	handle func(envelope.Envelope) error) error {
	owed := 0 // pushes without an ACK
	var meter pushMeter
	take := func(m *onion.Received) error {
		cells := c.circ.Class.Cells(len(m.Body))
		cl.queued.Add(-int64(cells))
		c.n.activity.note()
		seq, err := push(*m, handle)
		if err != nil {
			return err
		}
		c.n.busy.served(c.path.Guard)
		if c.key.mailbox == c.n.cfg.Mailbox { // only a leader pushes
			c.n.outage.mayHaveEnded()
		}
		if credit, due := meter.note(cells, c.via.took); due {
			if err := c.cell(onion.Hops, credit); err != nil {
				return err
			}
		}
		if owed++; owed < ackEvery {
			return nil
		}
		owed = 0
		return c.cell(onion.Hops, onion.U64(onion.Ack, stream, uint64(seq)))
	}
	for {
		select {
		case m := <-cl.pushes:
			if err := take(m); err != nil {
				return err
			}
			continue
		default:
		}
		select {
		case m := <-cl.pushes:
			if err := take(m); err != nil {
				return err
			}
		case r := <-cl.result:
			for len(cl.pushes) > 0 { // pushes that arrived before the end
				if err := take(<-cl.pushes); err != nil {
					return err
				}
			}
			return r.err
		case <-c.done:
			return c.ended()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// push handles one PUSH and returns its sequence number.
func push(m onion.Received, handle func(envelope.Envelope) error) (seq envelope.Seq, err error) {
	const seqSize = 8
	if len(m.Body) < seqSize {
		return 0, fault.New(fault.Corrupt, "read push", "has %d bytes", len(m.Body))
	}
	e, err := envelope.DecodeEnvelope(m.Body[seqSize:])
	if err != nil {
		return 0, err
	}
	seq = envelope.Seq(binary.BigEndian.Uint64(m.Body))
	if seq != e.Seq {
		return 0, fault.New(fault.Corrupt, "read push", "push has sequence number %d, but its envelope %d",
			seq, e.Seq)
	}
	return seq, handle(e)
}

// giveUp cancels a stream at the storage node if it is still open. Later data is dropped. The slot is freed
// by the node's confirmation or by a response that was already in flight.
func (c *openCircuit) giveUp(stream uint16, cl *call) {
	cl.gone.Store(true)
	c.mu.Lock()
	_, open := c.calls[stream]
	c.mu.Unlock()
	if open {
		_ = c.cell(onion.Hops, onion.Payload{Command: onion.End, Stream: stream, Data: []byte{onion.EndDone}})
	}
}

// versionOf returns the directory version that a WrongSwarm names.
func versionOf(err error) uint64 {
	if e, ok := errors.AsType[*fault.Error](err); ok {
		return e.Version
	}
	return 0
}
