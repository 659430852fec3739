package service

import (
	"context"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/input"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

// schedule stores a message for each recipient, to be sent at the time that the user has typed.
func (s *Service) schedule(ctx context.Context, c *client.Client, to []recipient, out client.Outgoing,
	typed string) (results []Sent, err error) {
	s.awaitTime(ctx, c)
	at, err := s.parseTime(s.param("at"), typed, input.Future)
	if err != nil {
		return nil, err
	}
	for _, p := range to {
		m, err := c.Schedule(ctx, p.id, p.withMentions(out), at)
		if err != nil {
			return results, cli.Fail("send to "+p.name, err)
		}
		if _, err := c.Receipt(ctx, m.ID); m.Existed && err == nil { // its time has come since the first call
			ctx, cancel := s.deadline(ctx)
			defer cancel()
			r, err := s.awaitSent(ctx, c, p, m.ID, s.defaultWait())
			return []Sent{{To: p.name, Receipt: r, Existed: true}}, err
		}
		results = append(results, Sent{To: p.name, Scheduled: &m, Existed: m.Existed})
		if len(m.Files) > 0 {
			out.Files, out.Forward = nil, m.Files // these can be read again for further recipients
			if err := s.awaitUpload(ctx, c, m.Files[0].Message()); err != nil {
				return results, err
			}
		}
	}
	s.flushLater(c, "send")
	return results, nil
}

// awaitUpload waits until the nodes have a scheduled message's files, so that any device can send it.
func (s *Service) awaitUpload(ctx context.Context, c *client.Client, note ident.MessageID) error {
	ctx, cancel := s.sess.Deadline(ctx, fileTimeout)
	defer cancel()
	defer s.transferProgress(c, "sending", note, true)()
	if _, err := c.Wait(ctx, note, s.defaultWait()); err != nil {
		return session.NetworkError("send: scheduled, but its files are not uploaded yet", err,
			s.hint("resend "+note.Short()+"   # resumes the upload"))
	}
	return nil
}

// ListScheduled returns the scheduled messages, earliest first.
func (s *Service) ListScheduled(ctx context.Context, _ sessionapi.NoParams) ([]client.Scheduled, error) {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return nil, err
	}
	return c.Scheduled(ctx)
}

// Unschedule cancels the scheduled message whose ID has the given prefix.
func (s *Service) Unschedule(ctx context.Context,
	r sessionapi.MessageRequest) (out Change[client.Scheduled], err error) {
	c, err := s.sess.OpenSynced(ctx)
	if err != nil {
		return out, err
	}
	all, err := c.Scheduled(ctx)
	if err != nil {
		return out, err
	}
	prefix := pasted.ID(strings.TrimPrefix(r.Message, "#"))
	all = slices.DeleteFunc(all, func(m client.Scheduled) bool {
		return prefix == "" || !strings.HasPrefix(m.ID.String(), prefix)
	})
	if len(all) != 1 {
		e := cli.Usage("schedule cancel: %d scheduled messages match %s, want one", len(all), r.Message)
		e.Try = []string{s.hint("schedule list")}
		return out, e
	}
	if err := c.Unschedule(ctx, all[0].ID); err != nil {
		return out, wrap("schedule cancel", err, s.hint("schedule list"))
	}
	s.flushLater(c, "schedule cancel")
	return changed(all[0], "#%s is cancelled", all[0].ID.Short())
}
