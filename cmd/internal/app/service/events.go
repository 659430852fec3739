package service

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

// ConsumerChange is the result of changing a consumer of the event log.
type ConsumerChange = Change[client.ConsumerStatus]

// ReadEvents returns the oldest events that a consumer has not acknowledged. For a token it leaves out the
// events that the token may not see.
func (s *Service) ReadEvents(ctx context.Context, r sessionapi.EventsReadRequest) ([]client.Event, error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return nil, err
	}
	log, end := c.Consumer(r.Consumer), time.Now().Add(r.Wait)
	page := client.Page{Max: cmp.Or(r.Max, 100), After: r.After, Wait: r.Wait}
	for {
		events, err := log.Read(ctx, page)
		if err != nil || len(events) == 0 {
			return nil, wrap("events read", err)
		}
		page.After, page.Wait = events[len(events)-1].Seq, max(time.Until(end), 0)
		if events = slices.DeleteFunc(events, s.hides); len(events) > 0 {
			return events, nil
		}
		if r.After == 0 { // the caller cannot acknowledge events that it never sees
			if err := log.Ack(ctx, page.After); err != nil {
				return nil, wrap("events read", err)
			}
		}
	}
}

// ListConsumers returns the consumers of the event log.
func (s *Service) ListConsumers(ctx context.Context, _ sessionapi.NoParams) ([]client.ConsumerStatus, error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return nil, err
	}
	all, err := c.Consumers(ctx)
	return all, wrap("events list", err)
}

func (s *Service) changeConsumer(ctx context.Context, what, name string,
	change func(client.Consumer) error) (ConsumerChange, error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return ConsumerChange{}, err
	}
	if err := change(c.Consumer(name)); err != nil {
		return ConsumerChange{}, wrap(what, err, s.hint("events list"))
	}
	all, err := c.Consumers(ctx)
	if err != nil {
		return ConsumerChange{}, wrap(what, err)
	}
	for _, v := range all {
		if v.Name == name {
			return changed(v, "%s is at event %d, %d behind", name, v.Seq, v.Behind)
		}
	}
	return changed(client.ConsumerStatus{Name: name}, "%s is removed", name)
}

// AckEvents acknowledges all events up to a sequence number.
func (s *Service) AckEvents(ctx context.Context, r sessionapi.EventsAckRequest) (ConsumerChange, error) {
	seq, err := parseSeq(r.Seq)
	if err != nil {
		return ConsumerChange{}, err
	}
	return s.changeConsumer(ctx, "events ack", r.Consumer, func(log client.Consumer) error {
		if r.Only {
			return log.AckOnly(ctx, seq)
		}
		return log.Ack(ctx, seq)
	})
}

// ForgetConsumer removes a consumer. The log is not changed.
func (s *Service) ForgetConsumer(ctx context.Context, r sessionapi.ConsumerRequest) (ConsumerChange, error) {
	return s.changeConsumer(ctx, "events forget", r.Consumer,
		func(log client.Consumer) error { return log.Forget(ctx) })
}

// SetAside records an event that a consumer could not process.
func (s *Service) SetAside(ctx context.Context, r sessionapi.EventsSetAsideRequest) (ConsumerChange, error) {
	seq, err := parseSeq(r.Seq)
	if err != nil {
		return ConsumerChange{}, err
	}
	return s.changeConsumer(ctx, "events set-aside", r.Consumer,
		func(log client.Consumer) error { return log.SetAside(ctx, seq, r.Cause) })
}

// NoteAttempt records that a consumer is retrying an event, or no longer does.
func (s *Service) NoteAttempt(ctx context.Context, r sessionapi.EventsAttemptRequest) (ConsumerChange, error) {
	seq, err := parseSeq(r.Seq)
	if err != nil {
		return ConsumerChange{}, err
	}
	return s.changeConsumer(ctx, "events attempt", r.Consumer,
		func(log client.Consumer) error { return log.NoteAttempt(ctx, seq, max(r.Attempt, 1), r.Cause) })
}

// ListAside returns the events that a consumer has set aside.
func (s *Service) ListAside(ctx context.Context, r sessionapi.ConsumerRequest) ([]client.Aside, error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return nil, err
	}
	all, err := c.Consumer(r.Consumer).Aside(ctx)
	return all, wrap("events aside", err)
}

// Replay delivers set-aside events to their consumer again.
func (s *Service) Replay(ctx context.Context, r sessionapi.EventsReplayRequest) (ConsumerChange, error) {
	return s.changeConsumer(ctx, "events replay", r.Consumer, func(log client.Consumer) (err error) {
		seqs := make([]int64, len(r.Seq))
		for i, text := range r.Seq {
			if seqs[i], err = parseSeq(text); err != nil {
				return err
			}
		}
		if len(seqs) == 0 {
			all, err := log.Aside(ctx)
			if err != nil {
				return err
			}
			for _, e := range all {
				seqs = append(seqs, e.Seq)
			}
		}
		for _, seq := range seqs {
			if err := log.Replay(ctx, seq); err != nil {
				return err
			}
		}
		return nil
	})
}
