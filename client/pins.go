package client

import (
	"context"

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
