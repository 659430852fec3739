package service

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// defaultPage is how many messages Log and Search return by default.
const defaultPage = 50

// A Log is a selection of stored messages, oldest first.
type Log struct {
	Messages []client.Message
	Next     client.Filter // selects the messages that arrive afterwards, for Follow
}

// Log returns the newest messages of one conversation or of all.
func (s *Service) Log(ctx context.Context, r sessionapi.LogRequest) (out Log, err error) {
	f := client.Filter{Limit: r.Number, Newest: true}
	if f.Since, err = s.parseSince(r.Since); err != nil {
		return out, err
	}
	if err := checkCount(s.param("number"), r.Number); err != nil {
		return out, err
	}
	if r.Number == 0 && r.Since == "" {
		f.Limit = defaultPage
	}
	if r.Around != "" && (r.Since != "" || r.Peer != "") {
		return out, s.usage("{around} cannot be combined with PEER or {since}")
	}
	s.focusOnPeer(r.Peer)
	s.focusOnMessage(r.Around)
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return out, err
	}
	if r.Peer != "" {
		id, err := s.find(c).AnyPeer(ctx, r.Peer)
		if err != nil {
			return out, err
		}
		f.Conversation = id.String()
		if sender, direct := id.(ident.AccountID); direct {
			if err := c.Contact(sender).CheckRequest(ctx); err != nil {
				return out, err
			}
		}
	}
	if r.Around != "" {
		m, err := s.find(c).Message(ctx, r.Around)
		if err != nil {
			return out, err
		}
		f.Conversation, f.Around = m.Conversation, m.Seq
	}
	out.Next.Conversation = f.Conversation
	if out.Next.After, err = c.LastSeq(ctx); err != nil {
		return out, err
	}
	out.Messages, err = c.Messages(ctx, f)
	for _, m := range out.Messages {
		out.Next.After = max(out.Next.After, m.Seq)
	}
	return out, err
}

// Messages returns the stored messages that f selects. User interfaces use it to page through a conversation.
func (s *Service) Messages(ctx context.Context, f client.Filter) ([]client.Message, error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return nil, err
	}
	return c.Messages(ctx, f)
}

// Quoted returns the message that m answers; see [client.Client.Quoted].
func (s *Service) Quoted(ctx context.Context, m client.Message) (client.Message, error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return client.Message{}, err
	}
	return c.Quoted(ctx, m)
}

// Search returns the newest stored messages that match, oldest first.
func (s *Service) Search(ctx context.Context, r sessionapi.SearchRequest) ([]client.Message, error) {
	q := client.Search{Text: strings.Join(r.Words, " "), Exact: r.Exact, Has: client.Content(r.Has),
		Limit: cmp.Or(r.Number, defaultPage)}
	var err error
	if q.Since, err = s.parseSince(r.Since); cmp.Or(err, checkCount(s.param("number"), r.Number)) != nil {
		return nil, cmp.Or(err, checkCount(s.param("number"), r.Number))
	}
	if strings.TrimSpace(q.Text) == "" && r.Has == "" {
		return nil, cli.Usage("search: missing WORD")
	}
	s.focusOnPeer(r.In)
	open := s.sess.Open
	if s.sess.SyncMode == session.SyncAlways {
		open = s.sess.OpenCached
	}
	c, err := open(ctx)
	if err != nil {
		return nil, err
	}
	if r.In != "" {
		peer, err := s.find(c).AnyPeer(ctx, r.In)
		if err != nil {
			return nil, err
		}
		q.Conversation = peer.String()
	}
	if r.From != "" {
		id, err := s.find(c).AnyAccount(ctx, r.From)
		if err != nil {
			return nil, err
		}
		q.From = &id
	}
	found, err := c.Search(ctx, q)
	if errors.Is(err, fault.Invalid) {
		return nil, s.usage("{has} %s: want file, image, voice or link", q.Has)
	}
	slices.Reverse(found)
	return found, wrap("search", err)
}

// MessageDetails is a message with its delivery receipt. The receipt is zero for incoming messages.
type MessageDetails struct {
	Message client.Message
	Receipt client.Receipt
	Readers *client.Readers            // nil unless the message's group has read receipts
	Names   map[ident.AccountID]string // of the readers
}

// ShowMessage returns everything that this device knows about a message.
func (s *Service) ShowMessage(ctx context.Context,
	r sessionapi.MessageRequest) (d MessageDetails, err error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return d, err
	}
	if d.Message, err = s.find(c).Message(ctx, r.Message); err == nil && d.Message.Mine {
		d.Receipt, err = c.Receipt(ctx, d.Message.ID)
	}
	if err == nil {
		d.Readers, err = c.Message(d.Message.Ref()).Readers(ctx)
	}
	if d.Readers != nil {
		group, _ := ident.ParsePeer(d.Message.Conversation) // it has readers, so it is valid
		d.Names = map[ident.AccountID]string{}
		for _, reader := range d.Readers.Read {
			d.Names[reader.Account] = memberName(ctx, c, group, reader.Account)
		}
	}
	return d, wrap("message show", err)
}

// changeMessage finds a message and applies change. A queued message is changed before connecting, because it
// would otherwise be sent first.
func (s *Service) changeMessage(ctx context.Context, what, ref string,
	find func(refs.Finder, context.Context, string) (client.Message, error),
	change func(client.MessageHandle, context.Context) (client.Message, error)) (m client.Message, err error) {
	s.focusOnMessage(ref)
	c, err := s.sess.Open(ctx)
	if err != nil {
		return m, err
	}
	m, err = find(s.find(c), ctx, ref)
	if queued := err == nil && m.Mine && m.State == client.StateQueued; !queued {
		s.sess.Start(ctx, c)
		if err != nil || !s.sess.IsCurrent() {
			if err := s.sess.Sync(ctx, c); err != nil {
				return m, err
			}
			if m, err = find(s.find(c), ctx, ref); err != nil {
				return m, err
			}
		}
	}
	if m, err = change(c.Message(m.Ref()), ctx); err != nil {
		return m, wrap(what, err)
	}
	s.sess.Start(ctx, c)
	s.flushLater(c, what)
	return m, nil
}

// React adds an emoji to a message.
func (s *Service) React(ctx context.Context, r sessionapi.ReactRequest) (client.Message, error) {
	return s.changeMessage(ctx, "react", r.Message, refs.Finder.Message,
		func(h client.MessageHandle, ctx context.Context) (client.Message, error) {
			return h.React(ctx, r.Emoji)
		})
}

// Unreact removes the account's emoji from a message.
func (s *Service) Unreact(ctx context.Context, r sessionapi.ReactRequest) (client.Message, error) {
	return s.changeMessage(ctx, "unreact", r.Message, refs.Finder.Message,
		func(h client.MessageHandle, ctx context.Context) (client.Message, error) {
			return h.Unreact(ctx, r.Emoji)
		})
}

// Edit replaces the text of one of the account's messages.
func (s *Service) Edit(ctx context.Context, r sessionapi.EditRequest) (client.Message, error) {
	return s.changeMessage(ctx, "edit", r.Message, refs.Finder.OwnMessage,
		func(h client.MessageHandle, ctx context.Context) (client.Message, error) {
			c := s.sess.Client
			m, err := s.find(c).OwnMessage(ctx, r.Message)
			if err != nil {
				return m, err
			}
			group, err := ident.ParseGroupID(m.Conversation)
			if err != nil { // only groups have mentions
				return h.Edit(ctx, r.Text)
			}
			found, err := s.resolveMentions(ctx, c, group, r.Text, nil, append(m.Mentions, r.Chosen...)...)
			if err != nil {
				return m, err
			}
			found = cmp.Or(found, &refs.Mentions{Text: r.Text})
			return h.EditWithMentions(ctx, found.Text, found.Who)
		})
}

// Delete deletes a message from the account's devices, or for everyone.
func (s *Service) Delete(ctx context.Context, r sessionapi.DeleteRequest) (client.Message, error) {
	remove := client.MessageHandle.Delete
	if r.ForEveryone {
		remove = client.MessageHandle.DeleteForEveryone
	} else {
		s.sess.SurviveFullDisk()
	}
	return s.changeMessage(ctx, "delete", r.Message, refs.Finder.MessageToDelete, remove)
}

// Cancel withdraws a queued or failed message.
func (s *Service) Cancel(ctx context.Context, r sessionapi.MessageRequest) (client.Message, error) {
	return s.changeMessage(ctx, "cancel", r.Message, refs.Finder.OwnMessage, client.MessageHandle.Cancel)
}
