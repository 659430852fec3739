package service

import (
	"cmp"
	"context"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// Forward sends the text and the files of a message to other conversations, without naming its author.
// It removes the metadata of files as Send does.
func (s *Service) Forward(ctx context.Context, r sessionapi.ForwardRequest) ([]Sent, error) {
	c, err := s.sess.Online(ctx)
	if err != nil {
		return nil, err
	}
	m, err := s.find(c).Message(ctx, r.Message)
	if err != nil {
		return nil, err
	}
	if m.Deleted || m.Notice != nil {
		return nil, cli.Fail("forward", fault.New(fault.Invalid, "",
			"message %s was deleted or is a group notice", m.ID.Short()).Because(reason.MessageGone))
	}
	if r.File < 0 || r.File > len(m.Attachments) {
		return nil, cli.Fail("forward", fault.New(fault.NotFound, "", "message %s has no file %d", m.ID.Short(), r.File).
			Because(reason.FileGone))
	}
	if r.File > 0 && len(m.Attachments) > 1 {
		m = client.Message{Attachments: m.Attachments[r.File-1 : r.File]}
	}
	to, err := s.findRecipients(ctx, c, r.To)
	if err != nil {
		return nil, err
	}
	ctx, cancel := s.sendDeadline(ctx, len(m.Attachments))
	defer cancel()
	out := forwardedText(m)
	set := &fileSet{s: s, limit: c.FileLimit()}
	defer set.close()
	// A file stays unchanged within the account.
	original := r.Original || len(to) == 1 && to[0].id == ident.Peer(c.Account().ID)
	for _, f := range m.Attachments {
		in, err := c.OpenAttachment(ctx, f)
		if err != nil {
			return nil, s.sess.WrapError("forward", err)
		}
		file := set.add(client.File{Name: f.Name, Type: f.Type, Size: int64(f.Size), Media: f.Media}, in)
		if err := set.prepare(file, original); err != nil {
			return nil, s.sess.WrapError("forward "+render.Printable(f.Name), err)
		}
		out.Files = append(out.Files, *file)
	}
	if err := set.consent(ctx); err != nil {
		return nil, err
	}
	return s.deliver(ctx, c, to, out, s.defaultWait())
}

// defaultWait is the state that operations without a wait parameter wait for.
func (s *Service) defaultWait() client.State {
	if s.interactive {
		return client.StateQueued
	}
	return client.StateStored
}

// Resend sends a failed message again, retries a queued one now, or takes over one that another device has queued.
func (s *Service) Resend(ctx context.Context, r sessionapi.MessageRequest) ([]Sent, error) {
	s.focusOnMessage(r.Message)
	c, err := s.sess.Open(ctx) // not connected yet, or the message might be sent before it is found
	if err != nil {
		return nil, err
	}
	m, err := s.find(c).OwnMessage(ctx, r.Message)
	if err != nil {
		return nil, err
	}
	sent, err := c.Message(m.Ref()).Resend(ctx)
	if err != nil {
		return nil, wrap("resend", err)
	}
	peer, err := ident.ParsePeer(sent.Conversation)
	if err != nil {
		return nil, err
	}
	s.sess.Start(ctx, c)
	ctx, cancel := s.sendDeadline(ctx, len(m.Attachments))
	defer cancel()
	to := recipient{id: peer, name: refs.PeerLabel(ctx, c, peer)}
	receipt, err := s.awaitSent(ctx, c, to, sent.ID, s.defaultWait())
	if err == nil {
		s.lingerLater(c)
	}
	if receipt.State == client.StateReceived {
		return nil, err
	}
	return []Sent{{To: to.name, Receipt: receipt}}, err
}

// WaitMessage waits until one of the account's messages reaches a state.
func (s *Service) WaitMessage(ctx context.Context, r sessionapi.WaitMessageRequest) (out client.Receipt,
	err error) {
	state, err := client.ParseState(cmp.Or(r.For, "stored"))
	if err != nil || state < client.StateStored || state > client.StateRead {
		return out, s.usage("{for} %s: want stored, delivered or read", r.For)
	}
	s.focusOnMessage(r.ID)
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	ctx, cancel := s.deadline(ctx)
	defer cancel()
	m, err := s.find(c).OwnMessage(ctx, r.ID)
	if err != nil {
		return out, err
	}
	what := "wait message " + m.ID.Short()
	if !m.Mine {
		return out, cli.Fail(what, fault.New(fault.Invalid, "", "it was not sent by this account"))
	}
	if peer, err := ident.ParsePeer(m.Conversation); err == nil {
		if err := checkWait(peer, s.param("for"), state); err != nil {
			return out, err
		}
	}
	defer s.ui.Waiting("waiting until it is " + state.String())()
	out, err = c.Wait(ctx, m.ID, state)
	return out, s.sess.WrapError(what, err)
}
