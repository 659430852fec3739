package conv

import (
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// SetDraft replaces a conversation's draft, and shares the new one with the account's other devices. It is dated at, or right after
// the one that it replaces.
func (c *Conversations) SetDraft(tx *store.Tx, fx *core.Effects, peer ident.Peer, text string, at unixms.Time) error {
	old, oldAt := tx.Draft(peer.String())
	if old == text {
		return nil
	}
	at = max(oldAt+1, at)
	tx.SetDraft(peer.String(), text, at)
	if !c.core.Keys.ManyDevices() {
		return nil
	}
	draft := &bodyv1.Draft{Conversation: peer.String(), Text: text, ChangedAt: int64(at)}
	raw, err := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Draft{Draft: draft}})
	if err != nil {
		return fault.Wrap(fault.Internal, "encode draft", err)
	}
	key := peer.Key()
	delivery := store.Delivery{Kind: store.DeliveryDraft, Peer: c.core.Me.Key(), Message: ident.MessageID(key[1:17]),
		SentAt: at, Body: raw}
	if c.core.Quiet(tx) {
		delivery.Due = core.NextRound(c.core.NowMS())
	}
	tx.DropDraftDeliveries(delivery.Message)
	tx.AddDelivery(&delivery)
	fx.Kick(c.core.Me)
	return nil
}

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
