package service

import (
	"context"
	"errors"
	"regexp"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// A selection says which incoming messages a receive waits for.
type selection struct {
	stored    client.Filter // the conditions that the store applies
	chat      ident.Peer    // nil: any
	text      *regexp.Regexp
	replyTo   *client.Ref
	strangers bool // message requests count
}

func (sel *selection) matches(m client.Message) bool {
	if m.Request && !sel.strangers {
		return false
	}
	if sel.replyTo != nil {
		if m.ReplyTo == nil || m.ReplyToAuthor == nil {
			return false
		}
		if *sel.replyTo != (client.Ref{Author: *m.ReplyToAuthor, ID: *m.ReplyTo}) {
			return false
		}
	}
	return sel.text.MatchString(m.Text)
}

// parseSelection parses the filters that need no profile.
func (s *Service) parseSelection(r sessionapi.ReceiveRequest) (sel selection, err error) {
	sel.stored.NotHandedOut = true
	if sel.text, err = regexp.Compile(r.Expect); err != nil {
		return sel, s.usage("{expect}: %v", err)
	}
	// Anybody can write a text. Whoever names a sender, a chat or a message of it has asked for that person.
	sel.strangers = r.Strangers || r.Expect == "" || r.From != "" || r.In != "" || r.ReplyTo != ""
	sel.stored.Since, err = s.parseSince(r.Since)
	return sel, err
}

// resolveSelection adds the filters that name somebody or something. It syncs once if a name is unknown, since another device may
// have added it.
func (s *Service) resolveSelection(ctx context.Context, c *client.Client, r sessionapi.ReceiveRequest, sel *selection) error {
	err := s.findSelected(ctx, c, r, sel)
	if errors.Is(err, fault.NotFound) && !s.sess.IsCurrent() {
		if err := s.sess.SyncWithGroups(ctx, c); err != nil {
			return err
		}
		err = s.findSelected(ctx, c, r, sel)
	}
	return err
}

func (s *Service) findSelected(ctx context.Context, c *client.Client, r sessionapi.ReceiveRequest, sel *selection) (err error) {
	find := s.find(c)
	if r.From != "" {
		id, err := find.AnyAccount(ctx, r.From)
		if err != nil {
			return err
		}
		if id == c.Account().ID {
			return s.usage("{from} %s: receive returns only the messages of others", r.From)
		}
		sel.stored.From = &id
	}
	var chats []string
	if r.In != "" {
		if sel.chat, err = find.AnyPeer(ctx, r.In); err != nil {
			return err
		}
		sel.stored.Conversation = sel.chat.String()
		chats = []string{sel.stored.Conversation}
	}
	if r.ReplyTo == "" {
		return nil
	}
	m, err := find.MessageIn(ctx, r.ReplyTo, chats)
	if err != nil {
		return err
	}
	if r.In != "" && m.Conversation != sel.stored.Conversation {
		return s.usage("{reply_to} %s: that message is not in the conversation with %s", r.ReplyTo, r.In)
	}
	sel.replyTo = new(m.Ref())
	sel.stored.Conversation = m.Conversation // anybody can claim to quote it elsewhere
	sel.chat, err = ident.ParsePeer(m.Conversation)
	return err
}
