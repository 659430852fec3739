package swarm

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// Limits of one read from the store.
const (
	pushCount = 64
	pushBytes = 64 << 10 // bounds the memory of a subscription whose client does not read
)

// subscription is one client's subscription on this node. Its cursor follows what was delivered, so it can
// continue at any replica.
type subscription struct {
	in     statemachine.Ingress
	sub    *envelope.Subscribe
	raw    []byte // the encoded envelope.Signed
	cursor envelope.Seq
	handle func(envelope.Envelope) error
}

// errHandle wraps an error from a subscription's callback, which always ends the subscription.
type errHandle struct{ error }

func (e errHandle) Unwrap() error { return e.error }

// deliver passes an envelope to the subscriber unless it was delivered before.
func (s *subscription) deliver(e envelope.Envelope) error {
	if e.Seq <= s.cursor {
		return nil
	}
	if err := s.handle(e); err != nil {
		return errHandle{err}
	}
	s.cursor = e.Seq
	return nil
}

var errLeaderLost = errors.New("the replica has lost its leader")

// Subscribe follows a mailbox. See cluster.Node.Subscribe.
func (svc *Service) Subscribe(ctx context.Context, tag [32]byte, signed []byte,
	handle func(envelope.Envelope) error) error {
	const op = "subscribe"
	s := &subscription{in: statemachine.Ingress{Node: svc.id, Tag: tag}, raw: signed, handle: handle}
	var err error
	if s.in.Signed, err = envelope.DecodeSigned(signed); err != nil {
		return err
	}
	if s.sub, err = envelope.DecodeSubscribe(s.in.Signed.Bytes); err != nil {
		return err
	}
	if err := svc.checkTime(ctx, op, s.in.Signed.TimeMS); err != nil {
		return err
	}
	s.cursor = s.sub.Cursor
	// A client cannot tell a swarm without a leader from an empty mailbox, so that ends the subscription. One that begins
	// afterwards waits for a leader, or clients would keep subscribing.
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	var watched *Replica
	for {
		r, err := svc.replicaFor(op, s.sub.Mailbox)
		if err != nil {
			return err
		}
		if r != watched {
			watched = r
			stop := r.afterLeaderLoss(func() { end(errLeaderLost) })
			defer stop()
		}
		err = r.attach(ctx, s)
		var own errHandle
		switch {
		case errors.As(err, &own):
			return own.error
		case context.Cause(ctx) == errLeaderLost:
			return fault.New(fault.Unavailable, op, "swarm %s has no leader", r.id)
		case ctx.Err() != nil:
			return ctx.Err()
		case fault.KindOf(err) == fault.WrongSwarm: // the mailbox is moving; wait for the next directory
			retry.Wait(ctx, svc.view.Changes(), retryPause)
			continue
		case fault.KindOf(err) != fault.Unavailable:
			return svc.PublicError("subscribe", err)
		}
		if err := svc.sup.ErrIfDiskHung(op); err != nil {
			return err
		}
		select {
		case <-r.done:
			return supervisor.ErrStopping(op)
		default:
		}
	}
}

// attach serves a subscription through the current leader. When that ends it waits until a retry makes sense,
// and returns Unavailable.
func (r *Replica) attach(ctx context.Context, s *subscription) error {
	leadership, leader, known, changed := r.Role()
	var err error
	switch {
	case leadership != nil:
		err = r.serve(ctx, s, leadership)
	case known:
		err = r.svc.followers.subscribe(ctx, leader, r, s)
	default:
		err = fault.New(fault.Unavailable, "subscribe", "swarm %s has no leader", r.id)
	}
	if fault.KindOf(err) == fault.Unavailable && leadership == nil {
		retry.Wait(ctx, changed, retryPause)
	}
	return err
}

// serve delivers envelopes from the leader's own state machine until its leadership ends.
func (r *Replica) serve(ctx context.Context, s *subscription, leadership <-chan struct{}) error {
	// Attach before the first read, so that no change is missed.
	wake, detach := r.fsm.hub.attach(s.sub.Mailbox)
	defer detach()
	if err := r.store.VerifySubscribe(s.in, s.sub); err != nil {
		return err
	}
	for {
		page, err := r.store.ReadAfter(s.sub.Mailbox, s.sub.Namespaces, s.cursor, pushCount, pushBytes)
		if err != nil {
			return err
		}
		// Check after reading: the subscriber is entitled to what was read while the authority still held.
		if err := r.store.StillAllowed(s.sub); err != nil {
			return err
		}
		for _, e := range page.Envelopes {
			if err := s.deliver(e); err != nil {
				return err
			}
		}
		s.cursor = max(s.cursor, page.Seq)
		if page.More {
			continue
		}
		select {
		case <-wake:
		case <-leadership:
			return fault.New(fault.Unavailable, "subscribe", "swarm %s is changing its leader", r.id)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
