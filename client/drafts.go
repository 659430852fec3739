package client

import (
	"context"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// SetDraft stores the conversation's draft, or removes it if the text is empty, and shares it with the
// account's other devices. The newest draft wins, and sending a message removes it. Drafts are encrypted with
// a day key, so a recovery does not restore them.
func (h ConversationHandle) SetDraft(ctx context.Context, text string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	c, peer := h.c, h.peer
	if err := c.core.Keys.CheckActive("keep draft"); err != nil {
		return err
	}
	if err := c.checkPeer(peer); err != nil {
		return err
	}
	if len(text) > content.MaxText || !utf8.ValidString(text) {
		return fault.New(fault.Invalid, "keep draft", "want at most %d bytes of UTF-8", content.MaxText)
	}
	many, key := c.core.Keys.ManyDevices(), peer.Key()
	err := c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		old, at := tx.Draft(peer.String())
		if old == text {
			return nil
		}
		at = max(at+1, c.core.NowMS())
		tx.SetDraft(peer.String(), text, at)
		if !many {
			return nil
		}
		raw, err := proto.Marshal(
			&bodyv1.Body{Kind: &bodyv1.Body_Draft{Draft: &bodyv1.Draft{Conversation: peer.String(),
				Text: text, ChangedAt: int64(at)}}})
		if err != nil {
			return fault.Wrap(fault.Internal, "encode draft", err)
		}
		delivery := store.Delivery{Kind: store.DeliveryDraft, Peer: c.core.Me.Key(),
			Message: ident.MessageID(key[1:17]),
			SentAt:  at, Body: raw}
		if c.core.Quiet(tx) {
			delivery.Due = core.NextRound(c.core.NowMS())
		}
		tx.DropDraftDeliveries(delivery.Message)
		tx.AddDelivery(&delivery)
		return nil
	})
	if err == nil && many {
		c.core.Kick(c.core.Me)
	}
	return err
}
