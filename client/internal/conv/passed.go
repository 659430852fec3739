package conv

import (
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// PassedPosition is the place in its group's mailbox of a message that an admin has passed on. It precedes all messages, because
// a mailbox begins with a commit.
const PassedPosition envelope.Seq = 1

func isPassed(m *store.Message) bool {
	return m.MailboxSeq == PassedPosition && isGroup(m.Conversation)
}

// AddPassedPin adds and pins a group's message for which this account has only an admin's word.
func (c *Conversations) AddPassedPin(tx *store.Tx, fx *core.Effects, m *store.Message, admin ident.AccountID) {
	if tx.IsGone(m.ID, m.Sender, m.Conversation) || !c.AddMessage(tx, fx, m, nil) {
		return
	}
	stamp := store.Stamp{At: m.SentAt, Change: m.ID} // any pin or unpin that the group sends is newer
	tx.React(store.Reaction{Message: m.ID, Author: m.Sender, Sender: admin, Emoji: content.MarkPassedOn,
		Conversation: m.Conversation, Stamp: stamp, Removed: true})
	c.showPin(tx, fx, store.Change{Message: m.ID, Author: m.Sender, Kind: store.ChangePin, Conversation: m.Conversation,
		Stamp: stamp, Body: []byte{1}})
	c.ConversationChanged(fx, m.Conversation)
}

// PassedOnBy returns the admin who has passed a message on, or false if it has come from its author.
func PassedOnBy(tx *store.Tx, m *store.Message) (ident.AccountID, bool) {
	if m.MailboxSeq == PassedPosition {
		if marks := Marks(tx, m, content.MarkPassedOn); len(marks) > 0 {
			return marks[0].Sender, true
		}
	}
	return ident.AccountID{}, false
}

// DropPassed removes an admin's copy of m, so that its author's can take its place, and reports whether there was one. It
// does nothing if m is such a copy itself.
func DropPassed(tx *store.Tx, m *store.Message) bool {
	old, _ := tx.MessageOf(m.Sender, m.ID)
	_, passed := PassedOnBy(tx, &old)
	if !passed || isPassed(m) || old.Conversation != m.Conversation {
		return false
	}
	tx.RemoveMessage(&old)
	return true
}
