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
	if ok && d != nil {
		c.MergeDraft(tx, fx, d.GetConversation(), d.GetText(), content.Capped(unixms.Time(d.GetChangedAt()), storedAt))
	}
	return tx.Err()
}

// MergeDraft stores another device's draft if it is the newest, and reports whether it did.
func (c *Conversations) MergeDraft(tx *store.Tx, fx *core.Effects, conversation, text string, at unixms.Time) bool {
	if _, err := ident.ParsePeer(conversation); err != nil || len(text) > content.MaxText {
		return false
	}
	// A device without history would never learn of the draft or message that replaced this one before its link.
	if text != "" && c.core.Withheld(tx, at) {
		return false
	}
	if !tx.SetDraft(conversation, text, at) {
		return false
	}
	if text != "" {
		c.endSentDraft(tx, conversation, at)
	}
	c.ConversationChanged(fx, conversation)
	return true
}

// recentMessages bounds the search for the message that ended a draft.
const recentMessages = 100

// endSentDraft clears the draft of a time if the account has sent a message since. A group message takes another route
// than the draft that it ends, and can arrive first.
func (c *Conversations) endSentDraft(tx *store.Tx, conversation string, at unixms.Time) {
	recent, _ := tx.Messages(store.Query{Conversation: conversation, Newest: true, Limit: recentMessages}) // see tx.Err
	for _, m := range recent {
		if m.Mine && !m.Notice && m.SentAt > at {
			c.EndDraft(tx, conversation, m.SentAt)
		}
	}
}

// EndDraft clears a conversation's draft, unless it is newer than the message sent at sentAt.
func (c *Conversations) EndDraft(tx *store.Tx, conversation string, sentAt unixms.Time) {
	if text, at := tx.Draft(conversation); text != "" && at <= sentAt {
		tx.SetDraft(conversation, "", max(sentAt, at+1)) // wins even within the same millisecond
	}
}
