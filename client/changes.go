package client

import (
	"context"
	"crypto/rand"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Reactions, edits and deletions are bodies that change a message. Each is stored under the message's author
// and ID and applied once both have arrived, in either order. The rules are in docs/internals/formats/profile.md,
// section 10.3.

// Ref identifies a message. A message ID is unique only for its author.
type Ref struct {
	Author ident.AccountID
	ID     ident.MessageID
}

// String returns the message ID, "@" and the author's account ID. Commands accept this form.
func (r Ref) String() string { return r.ID.String() + "@" + r.Author.String() }

// Ref returns the identifier of m.
func (m *Message) Ref() Ref { return Ref{m.From, m.ID} }

// MessageHandle provides operations on one message.
type MessageHandle struct {
	c   *Client
	ref Ref
}

// Message returns a handle for ref without checking that the message exists.
func (c *Client) Message(ref Ref) MessageHandle { return MessageHandle{c, ref} }

// React adds an emoji reaction to the message. Errors: NotFound, Invalid, Denied (this device was revoked,
// the peer is blocked, or the account is not a member of the group).
func (h MessageHandle) React(ctx context.Context, emoji string) (Message, error) {
	if !content.IsEmoji(emoji) {
		return Message{}, fault.New(fault.Invalid, "react", "%q is not an emoji: want one, such as 👍", emoji)
	}
	return h.react(ctx, &bodyv1.Reaction{Emoji: emoji})
}

// Unreact removes this account's reaction with that emoji. Errors: as for React.
func (h MessageHandle) Unreact(ctx context.Context, emoji string) (Message, error) {
	return h.react(ctx, &bodyv1.Reaction{Emoji: emoji, Remove: true})
}

func (h MessageHandle) react(ctx context.Context, r *bodyv1.Reaction) (Message, error) {
	if r.Emoji == "" || len(r.Emoji) > content.MaxEmoji || !utf8.ValidString(r.Emoji) {
		return Message{}, fault.New(fault.Invalid, "react", "an emoji has 1 to %d bytes", content.MaxEmoji)
	}
	r.MessageId, r.Author = h.ref.ID[:], h.ref.Author[:]
	return h.change(ctx, "react to", func(s *conv.Origin, m store.Message) (*bodyv1.Body, error) {
		if m.Deleted || m.Notice {
			return nil, fault.New(fault.Invalid, "react to "+m.ID.Short(),
				"the message was deleted or is a group notice").Because(reason.MessageGone)
		}
		return &bodyv1.Body{Kind: &bodyv1.Body_Reaction{Reaction: r}}, nil
	})
}

// Edit replaces the text of an own message for everyone, and keeps its mentions. Errors: NotFound, Invalid (limits, a poll,
// or a deleted message), Denied (another author's message, or the peer is blocked).
func (h MessageHandle) Edit(ctx context.Context, text string) (Message, error) {
	return h.edit(ctx, text, content.Mentioned)
}

// EditWithMentions is like Edit, but also replaces the accounts that the message mentions.
func (h MessageHandle) EditWithMentions(ctx context.Context, text string, mentions []ident.AccountID) (Message, error) {
	m := Outgoing{Mentions: mentions}
	if err := checkMentions(&m); err != nil {
		return Message{}, err
	}
	return h.edit(ctx, text, func(*bodyv1.Text) []ident.AccountID { return m.Mentions })
}

// edit implements Edit. mentions returns those of the new text, given the old one.
func (h MessageHandle) edit(ctx context.Context, text string, mentions func(*bodyv1.Text) []ident.AccountID) (Message, error) {
	if plain.Blank(text) || len(text) > content.MaxText || !utf8.ValidString(text) {
		return Message{}, fault.New(fault.Invalid, "edit message", "want a text of at most %d bytes of UTF-8",
			content.MaxText).Because(reason.TextTooLong)
	}
	return h.change(ctx, "edit", func(s *conv.Origin, m store.Message) (*bodyv1.Body, error) {
		switch {
		case !m.Mine:
			return nil, fault.New(fault.Denied, "edit "+m.ID.Short(), "the message has another author")
		case m.Deleted:
			return nil, fault.New(fault.Invalid, "edit "+m.ID.Short(), "the message was deleted").
				Because(reason.MessageGone)
		}
		old := new(bodyv1.Text)
		var expire *bodyv1.Timer // an edit must not outlive its message
		if body, ok := content.DecodeBody(m.Body); ok {
			expire = body.GetExpire()
			switch k := body.GetKind().(type) {
			case *bodyv1.Body_Text:
				old = k.Text
			case *bodyv1.Body_Edit:
				old = k.Edit.GetText()
			default:
				return nil, fault.New(fault.Invalid, "edit "+m.ID.Short(), "only texts can be edited")
			}
		}
		if _, isPoll := content.PollOf(old); isPoll {
			return nil, fault.New(fault.Invalid, "edit "+m.ID.Short(), "a poll cannot be edited")
		}
		old.Text, old.Mentions = text, content.MentionBytes(mentions(old))
		old.MentionsAll = old.GetMentionsAll() && strings.Contains(strings.ToLower(text), "@all")
		if !content.ValidLink(old.GetLinkPreview(), text) { // the edit has withdrawn the address
			old.LinkPreview = nil
		}
		edited, err := content.Fit(old)
		if err != nil {
			return nil, err
		}
		return &bodyv1.Body{Kind: &bodyv1.Body_Edit{Edit: &bodyv1.Edit{MessageId: h.ref.ID[:],
			Text: edited}}, Expire: expire}, nil
	})
}

// Delete removes the message from all devices of this account. A message that is still queued is not sent.
// Errors: NotFound.
func (h MessageHandle) Delete(ctx context.Context) (Message, error) {
	removal := func(_ *conv.Origin, m store.Message) (*bodyv1.Body, error) {
		r := &bodyv1.Removal{Messages: conv.Refs(conv.Ref(h.ref)), Withdraws: m.State == store.StateQueued}
		return &bodyv1.Body{Kind: &bodyv1.Body_Removal{Removal: r}}, nil
	}
	m, err := h.change(ctx, "delete", removal)
	if core.IsDiskFull(err) {
		h.c.profile.MakeRoom()
		return h.change(ctx, "delete", removal)
	}
	return m, err
}

// DeleteForEveryone also replaces the message with a deletion mark on its recipients' devices. It applies to
// own messages, and for moderators of a group to all its messages. Errors: NotFound, Denied (another author's
// message, or the peer is blocked).
func (h MessageHandle) DeleteForEveryone(ctx context.Context) (Message, error) {
	return h.change(ctx, "delete", func(s *conv.Origin, m store.Message) (*bodyv1.Body, error) {
		d := &bodyv1.Deletion{MessageIds: [][]byte{h.ref.ID[:]}}
		switch {
		case m.Notice:
			return nil, fault.New(fault.Denied, "delete "+m.ID.Short()+" for everyone",
				"a group notice can only be deleted locally")
		case !m.Mine && !s.Moderates:
			return nil, fault.New(fault.Denied, "delete "+m.ID.Short()+" for everyone",
				"the message has another author")
		case !m.Mine:
			d = &bodyv1.Deletion{Messages: conv.Refs(conv.Ref(h.ref))}
		}
		return &bodyv1.Body{Kind: &bodyv1.Body_Deletion{Deletion: d}}, nil
	})
}

// MarkPlayed marks a received voice message as played on all devices of the account. The sender is not
// notified. Errors: NotFound, Invalid (not a received voice message).
func (h MessageHandle) MarkPlayed(ctx context.Context) (Message, error) {
	return h.change(ctx, "mark", func(_ *conv.Origin, m store.Message) (*bodyv1.Body, error) {
		if m.Mine || !has(&m, HasVoice) {
			return nil, fault.New(fault.Invalid, "mark "+m.ID.Short()+" as played",
				"the message is not a received voice message")
		}
		return &bodyv1.Body{Kind: &bodyv1.Body_Played{Played: &bodyv1.Played{Messages: conv.Refs(
			conv.Ref(h.ref))}}}, nil
	})
}

// change applies a change to the message, queues its delivery, and returns the changed message.
func (h MessageHandle) change(ctx context.Context, op string,
	make func(*conv.Origin, store.Message) (*bodyv1.Body, error)) (Message, error) {
	return h.changeIn(ctx, op, func(_ *store.Tx, s *conv.Origin, m store.Message) (*bodyv1.Body, error) {
		return make(s, m)
	})
}

// changeIn is change for a body that depends on other rows of the store.
func (h MessageHandle) changeIn(ctx context.Context, op string,
	make func(*store.Tx, *conv.Origin, store.Message) (*bodyv1.Body, error)) (out Message, err error) {
	c, ref := h.c, h.ref
	if err := ctx.Err(); err != nil {
		return out, err
	}
	if err := c.core.Keys.CheckActive(op + " message"); err != nil {
		return out, err
	}
	err = c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		m, ok := tx.MessageOf(ref.Author, ref.ID)
		if !ok {
			return fault.New(fault.NotFound, op+" "+ref.ID.Short(), "no such message").Because(reason.MessageGone)
		}
		peer, err := ident.ParsePeer(m.Conversation)
		if err != nil {
			return fault.New(fault.Invalid, op+" "+ref.ID.Short(), "its conversation is of a kind that "+
				"this version does not support")
		}
		s := conv.Origin{By: c.core.Me, Conversation: m.Conversation,
			Stamp: store.Stamp{At: c.convs.StampAfter(tx, conv.Ref(ref))}}
		id, inGroup := peer.(ident.GroupID)
		if inGroup {
			s.InGroup = true
			if s.Moderates, err = c.groups.Moderates(tx, id); err != nil {
				return err
			}
		}
		body, err := make(tx, &s, m)
		if err != nil {
			return err
		}
		rand.Read(s.Stamp.Change[:])
		fx.Kick(peer, c.core.Me)
		raw, err := c.queueChange(tx, op+" message", peer, s.Stamp, body)
		if err != nil {
			return err
		}
		if body.GetDeletion() != nil && s.Moderates {
			c.groups.QueueErase(tx, id, &m)
		}
		c.convs.ApplyChange(tx, fx, s, body, raw)
		out = c.message(tx, m)
		if now, ok := tx.MessageOf(ref.Author, ref.ID); ok {
			out = c.message(tx, now)
		} else {
			out.Deleted, out.Text, out.Attachments = true, "", nil
		}
		return tx.Err()
	})
	if err != nil {
		return Message{}, err
	}
	return out, nil
}

// queueChange queues the deliveries of a body that has no conversation row, and returns its encoding. A
// removal goes only to the account's devices. Errors: Denied (the peer is blocked or contested, or the
// account is not a member of the group).
func (c *Client) queueChange(tx *store.Tx, op string, to ident.Peer, stamp store.Stamp,
	body *bodyv1.Body) ([]byte, error) {
	if id, ok := to.(ident.GroupID); ok {
		return c.groups.QueueChange(tx, id, stamp, body)
	}
	peer := ident.AccountID(to.Key())
	p, err := c.people.Get(tx, peer)
	if err != nil {
		return nil, err
	}
	told := p.ToldAt
	own := peer == c.core.Me || content.StaysHome(body)
	if !own && c.people.Blocked(tx, peer) {
		return nil, people.ErrBlocked(op, peer)
	}
	if !own && c.people.Contested(tx, &p.Peer) {
		return nil, people.ErrContested(peer)
	}
	if !own {
		c.people.AttachProfile(tx, &p, body)
	}
	raw, err := proto.Marshal(body)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "encode message", err)
	}
	if !own {
		delivery := store.Delivery{Kind: store.DeliveryMessage, Peer: peer.Key(), Message: stamp.Change,
			SentAt: stamp.At, Body: raw}
		if err := c.queueMail(tx, &p, delivery, c.core.Net.Now()); err != nil {
			return nil, err
		}
	}
	if c.core.Keys.ManyDevices() {
		c.convs.QueueCopy(tx, conv.Copy{SentCopy: account.SentCopy{To: peer.Key(),
			ID: stamp.Change, SentAt: stamp.At, Certs: p.Certs, Body: raw}})
	}
	if told != p.ToldAt || !own {
		c.people.Save(tx, p)
	}
	return raw, nil
}

// queueQuiet queues a delivery to a peer without a copy for the other devices, which learn from the
// documents.
func (c *Client) queueQuiet(tx *store.Tx, peer ident.AccountID, body *bodyv1.Body, due time.Time) error {
	raw, err := proto.Marshal(body)
	if err != nil {
		return fault.Wrap(fault.Internal, "encode message", err)
	}
	delivery := store.Delivery{Kind: store.DeliveryReceipt, Peer: peer.Key(), SentAt: c.core.NowMS(), Body: raw,
		Due: unixms.Of(due)}
	rand.Read(delivery.Message[:])
	tx.AddDelivery(&delivery)
	return tx.Err()
}
