package client

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Pin pins the message for everyone in its conversation. In a group this needs a moderator or admin. Errors:
// NotFound, Invalid (a deleted message), Denied (a plain member, or the peer is blocked).
func (h MessageHandle) Pin(ctx context.Context) (Message, error) {
	return h.pin(ctx, nil, &bodyv1.Pin{})
}

// Unpin undoes Pin. Errors: as for Pin.
func (h MessageHandle) Unpin(ctx context.Context) (Message, error) {
	return h.pin(ctx, nil, &bodyv1.Pin{Remove: true})
}

// pin sends p. If in is not nil, the message must belong to that conversation.
func (h MessageHandle) pin(ctx context.Context, in ident.Peer, p *bodyv1.Pin) (Message, error) {
	return h.change(ctx, "pin", func(s *conv.Origin, m store.Message) (*bodyv1.Body, error) {
		switch {
		case in != nil && m.Conversation != in.String():
			return nil, fault.New(fault.NotFound, "pin "+m.ID.Short(), "the message is in another "+
				"conversation")
		case s.InGroup && !s.Moderates:
			return nil, fault.New(fault.Denied, "pin "+m.ID.Short(),
				"only moderators and admins of the group can pin messages").Because(reason.NotAdmin)
		case !p.Remove && (m.Deleted || m.Notice):
			return nil, fault.New(fault.Invalid, "pin "+m.ID.Short(),
				"the message was deleted or is a group notice").Because(reason.MessageGone)
		}
		p.Message = conv.Refs(conv.Ref(h.ref))[0]
		return &bodyv1.Body{Kind: &bodyv1.Body_Pin{Pin: p}}, nil
	})
}

// Pinned returns the conversation's pinned messages, most recently pinned first.
func (h ConversationHandle) Pinned(ctx context.Context) (out []Message, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c, peer := h.c, h.peer
	if err := c.checkPeer(peer); err != nil {
		return nil, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		for _, m := range tx.Pinned(peer.String()) {
			if m.ExpiresAt == 0 || m.ExpiresAt > c.core.HidingTime() {
				out = append(out, c.message(tx, m))
			}
		}
		return tx.Err()
	})
	return out, err
}

// Latecomers returns the members who joined a message's group after it was written. They see it only if they were given history,
// or an admin's link has passed it on: see [Message.PassedOnBy].
func (h MessageHandle) Latecomers(ctx context.Context) (late []ident.AccountID, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c := h.c
	err = c.core.View(func(tx *store.Tx) error {
		m, _ := tx.MessageOf(h.ref.Author, h.ref.ID)
		group, notGroup := ident.ParseGroupID(m.Conversation)
		if notGroup != nil || m.MailboxSeq == 0 {
			return tx.Err()
		}
		joined := map[ident.AccountID]bool{}
		for _, raw := range tx.NoticesAfter(m.Conversation, m.MailboxSeq) {
			body, _ := content.DecodeBody(raw)
			if kind := body.GetNotice().GetKind(); kind == bodyv1.Notice_KIND_ADDED || kind == bodyv1.Notice_KIND_JOINED {
				for _, id := range conv.NoticeOf(body.GetNotice()).Members {
					joined[id] = id != c.core.Me && id != m.Sender
				}
			}
		}
		late = slices.DeleteFunc(c.groups.Members(tx, c.groups.Newest(tx, group)), func(id ident.AccountID) bool { return !joined[id] })
		return tx.Err()
	})
	return late, err
}
