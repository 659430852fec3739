package conv

import (
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// ApplyDraft applies a draft from another device of the account.
func (c *Conversations) ApplyDraft(tx *store.Tx, fx *core.Effects, b []byte, storedAt unixms.Time) error {
	body, ok := content.DecodeBody(b)
	d := body.GetDraft()
	if !ok || d == nil || len(d.GetText()) > content.MaxText {
		return nil
	}
	if _, err := ident.ParsePeer(d.GetConversation()); err != nil {
		return nil
	}
	at := content.Capped(unixms.Time(d.GetChangedAt()), storedAt)
	if tx.SetDraft(d.GetConversation(), d.GetText(), at) {
		c.ConversationChanged(fx, d.GetConversation())
	}
	return tx.Err()
}

// EndDraft clears a conversation's draft, unless it is newer than the message sent at sentAt.
func (c *Conversations) EndDraft(tx *store.Tx, conversation string, sentAt unixms.Time) {
	if text, at := tx.Draft(conversation); text != "" && at <= sentAt {
		tx.SetDraft(conversation, "", max(sentAt, at+1)) // wins even within the same millisecond
	}
}
