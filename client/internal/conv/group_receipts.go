package conv

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A member who reads a group's message sends its author a direct receipt, which names the group. Other members learn nothing.

// groupReceiptPace is the least time between two such receipts to one author. The first is not delayed, because a phone's app
// may be closed seconds later.
const groupReceiptPace = time.Minute

// QueueGroupReceipts queues a read receipt for the newest of an author's messages in a conversation. group is the one that continues
// the conversation, because members who joined after a take-over know no earlier one.
func (c *Conversations) QueueGroupReceipts(tx *store.Tx, author ident.AccountID, group ident.GroupID, ids []ident.MessageID,
	now unixms.Time) error {
	last := c.groupReceiptsDue[author]
	if last <= now { // otherwise a receipt is waiting, and this one joins it
		c.groupReceiptsDue[author] = max(now, last.Add(groupReceiptPace))
	}
	receipt := &bodyv1.Receipt{Kind: bodyv1.Receipt_KIND_READ, At: int64(now), Group: group[:]}
	return queueReceipt(tx, author, receipt, ids[max(0, len(ids)-maxReceiptBatch):], min(c.groupReceiptsDue[author], now.Add(groupReceiptPace)))
}

// ApplyGroupReceipt records that a member has read messages of this account, which may not have arrived on this device yet.
func (c *Conversations) ApplyGroupReceipt(tx *store.Tx, fx *core.Effects, from ident.AccountID, conversation string, ids [][]byte,
	stamp store.Stamp) {
	for _, id := range ids[:min(len(ids), maxReceiptBatch)] {
		m, known := tx.MessageOf(c.core.Me, ident.MessageID(id))
		if known && m.Conversation != conversation {
			continue
		}
		mark := store.Reaction{Message: ident.MessageID(id), Author: c.core.Me, Sender: from, Emoji: content.MarkRead,
			Conversation: conversation, Stamp: stamp, Removed: true}
		if tx.React(mark) && known {
			c.ConversationChanged(fx, conversation)
		}
	}
}

// Marks returns the marks of one kind on a message.
func Marks(tx *store.Tx, m *store.Message, kind string) (marks []store.Reaction) {
	for _, r := range tx.AllReactions(m.ID, m.Sender) {
		if r.Emoji == kind && r.Conversation == m.Conversation {
			marks = append(marks, r)
		}
	}
	return marks
}
