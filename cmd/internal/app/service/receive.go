package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Receive passes the incoming messages that r selects and that were not delivered before to deliver, until it has passed r.Max of
// them. A message is marked as delivered only after deliver has succeeded.
func (s *Service) Receive(ctx context.Context, r sessionapi.ReceiveRequest,
	deliver func(client.Message) error) error {
	if err := checkCount(s.param("max"), r.Max); err != nil {
		return err
	}
	sel, err := s.parseSelection(r)
	if err != nil {
		return err
	}
	s.focusOnPeer(r.In)
	c, err := s.sess.Online(ctx)
	if err != nil {
		return err
	}
	if err := s.resolveSelection(ctx, c, r, &sel); err != nil {
		return err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	mailbox := ident.Peer(c.Account().ID)
	if group, ok := sel.chat.(ident.GroupID); ok {
		mailbox = group
	}
	outage := findOutage(ctx, c, func() bool { return true }, mailbox)
	defer outage()
	want := cmp.Or(r.Max, 1)
	got, err := s.handOut(ctx, c, sel, want, deliver)
	if !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	what := fmt.Sprintf("receive: got %d of %d messages", got, want)
	if cause := outage(); cause != nil {
		return session.NetworkError(what, cause, s.hint("wait cluster --timeout 10m"))
	}
	return cli.Fail(what, err, s.hint("receive --timeout 5m"))
}

// handOut passes the selected messages to deliver until it has passed want of them, and returns their number.
func (s *Service) handOut(ctx context.Context, c *client.Client, sel selection, want int,
	deliver func(client.Message) error) (got int, err error) {
	events := c.Events()
	defer events.Close()
	connected, disconnect := context.WithCancelCause(ctx)
	defer disconnect(nil)
	go func() { // an unreachable cluster is an error at once, not a silent wait
		if err := c.WaitOnline(connected); err != nil && ctx.Err() == nil {
			disconnect(err)
		}
	}()
	for {
		waiting, err := c.Messages(ctx, sel.stored)
		if err != nil {
			return got, err
		}
		for _, m := range waiting {
			sel.stored.After = m.Seq
			if !sel.matches(m) {
				continue
			}
			if err := deliver(m); err != nil {
				return got, err
			}
			if err := s.MarkDelivered(ctx, m); err != nil {
				return got, err
			}
			got++
			if got == want {
				s.lingerLater(c)
				return got, nil
			}
		}
		_, err = s.nextMessageEvent(connected, c, events)
		if err != nil && connected.Err() != nil && ctx.Err() == nil {
			return got, s.sess.WrapError("receive", context.Cause(connected))
		}
		if err != nil {
			return got, err
		}
	}
}

// receiveAll is Receive for callers that want the messages as a result.
func (s *Service) receiveAll(ctx context.Context,
	r sessionapi.ReceiveRequest) (all []client.Message, err error) {
	err = s.Receive(ctx, r, func(m client.Message) error {
		all = append(all, m)
		return ctx.Err()
	})
	return all, err
}

// MarkDelivered records that a message was shown, so that Receive skips it. It does so even if ctx has ended,
// because Ctrl-C is the normal way to stop listening.
func (s *Service) MarkDelivered(ctx context.Context, m client.Message) error {
	return s.sess.Client.Message(m.Ref()).MarkHandedOut(context.WithoutCancel(ctx))
}

// nextMessageEvent waits until a message arrives or changes. It fails if the device was revoked.
func (s *Service) nextMessageEvent(ctx context.Context, c *client.Client,
	events *client.Subscription) (client.Event, error) {
	for {
		if err := c.CheckActive(); err != nil {
			return client.Event{}, cli.Fail("receive", err, s.sess.RemovedHints()...)
		}
		e, err := events.Next(ctx)
		if errors.Is(err, fault.Limited) {
			return client.Event{}, nil // events were dropped, so the caller reads the store again
		}
		if e.Kind == client.EventOffline && errors.Is(e.Cause, client.ErrNotAdmitted) {
			return e, cli.Fail("receive", e.Cause)
		}
		if err != nil || e.Kind == client.EventMessage || e.Kind == client.EventUpdate ||
			e.Kind == client.EventNotice && e.Message != nil {
			return e, err
		}
	}
}

// Follow passes the messages that f selects to onMessage, first the stored ones and then new ones, and edits,
// deletions and reactions to onChange. The client must be running. It returns nil when ctx ends.
func (s *Service) Follow(ctx context.Context, f client.Filter, onMessage func(client.Message) error,
	onChange func(client.Event) error) (err error) {
	c := s.sess.Client
	events := c.Events()
	defer events.Close()
	defer func() {
		if ctx.Err() != nil {
			err = nil
		}
	}()
	for {
		found, err := c.Messages(ctx, f)
		if err != nil {
			return err
		}
		for _, m := range found {
			if err := onMessage(m); err != nil {
				return err
			}
			f.After = max(f.After, m.Seq)
		}
		e, err := s.nextMessageEvent(ctx, c, events)
		if err != nil {
			return err
		}
		if m := e.Message; e.Kind == client.EventUpdate && e.Text != "" && m.Seq <= f.After &&
			(f.Conversation == "" || f.Conversation == m.Conversation) {
			if err := onChange(e); err != nil {
				return err
			}
		}
	}
}

// Subscribe returns all events of the open client until ctx ends, including those that the durable log leaves
// out: typing, transfer progress and the connection state. The current connection state is delivered as soon
// as it is known. If the receiver falls behind, an EventGap replaces the dropped events, and it should read
// again what it shows.
func (s *Service) Subscribe(ctx context.Context) <-chan client.Event {
	c, out := s.sess.Client, make(chan client.Event)
	events := c.Events()
	send := func(e client.Event) {
		select {
		case out <- e:
		case <-ctx.Done():
		}
	}
	go func() {
		var state sync.WaitGroup
		defer close(out)
		defer state.Wait()
		defer events.Close()
		state.Go(func() {
			e := client.Event{Kind: client.EventOnline, At: time.Now()}
			if e.Cause = c.WaitOnline(ctx); e.Cause != nil {
				e.Kind = client.EventOffline
			}
			if ctx.Err() == nil {
				send(e)
			}
		})
		down := false // what the receiver knows of the mailbox
		updateMailbox := func() {
			if cause := c.Net().Mailbox.Err; (cause != nil) != down {
				down = cause != nil
				send(client.Event{Kind: client.EventMailbox, At: time.Now(), Cause: cause})
			}
		}
		updateMailbox()
		for {
			e, err := events.Next(ctx)
			switch {
			case errors.Is(err, fault.Limited):
				send(client.Event{Kind: client.EventGap, At: time.Now()})
				updateMailbox()
			case err != nil:
				return
			case e.Kind == client.EventMailbox:
				updateMailbox()
			default:
				send(e)
			}
		}
	}()
	return out
}
