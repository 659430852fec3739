package member

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// After a take-over a group is continued by a successor, with its own ID, log and membership. Users see
// one conversation, under the ID of the first group that their account was in. The exported methods take that ID and act
// on the newest successor.

const (
	// maxSuccessors bounds a chain of take-overs, which keeps positions below 2^53.
	maxSuccessors = 30
	// successorStride separates the positions of a conversation's mailboxes. Sequence numbers stay near Unix milliseconds.
	successorStride = 1 << 48
)

// Linked returns the successor or predecessor that field f of the groups document names for a group, or false.
func (c *Engine) Linked(tx *store.Tx, f devicesync.Field, id ident.GroupID) (ident.GroupID, bool) {
	b, _ := c.Core.Docs(tx).Get(f, string(id[:]))
	if len(b) != len(id) || f == devicesync.GroupSuccessor && c.Disowned(tx, ident.GroupID(b)) {
		return id, false
	}
	return ident.GroupID(b), true
}

// origin returns the ID of a group's conversation, and the number of take-overs since it began. It must run inside a
// transaction.
func (c *Engine) origin(tx *store.Tx, id ident.GroupID) (first ident.GroupID, depth int) {
	for ; depth < maxSuccessors; depth++ {
		earlier, ok := c.Linked(tx, devicesync.GroupPredecessor, id)
		if !ok {
			break
		}
		id = earlier
	}
	return id, depth
}

// ConversationOf returns the ID under which a group is shown. It must run inside a transaction.
func (c *Engine) ConversationOf(tx *store.Tx, id ident.GroupID) ident.GroupID {
	first, _ := c.origin(tx, id)
	return first
}

// Position returns the place in its conversation of an envelope of a group's mailbox. It must run inside a transaction.
func (c *Engine) Position(tx *store.Tx, id ident.GroupID, seq envelope.Seq) envelope.Seq {
	_, depth := c.origin(tx, id)
	return seq + envelope.Seq(depth)*successorStride
}

// Newest returns the group that continues a conversation. A successor counts once the account has begun to join it.
func (c *Engine) Newest(tx *store.Tx, id ident.GroupID) ident.GroupID {
	for range maxSuccessors {
		next, ok := c.Linked(tx, devicesync.GroupSuccessor, id)
		if !ok {
			break
		}
		if _, stored := tx.Group(next); !stored {
			break
		}
		id = next
	}
	return id
}

// Resolve is Newest outside a transaction. The caller's next one reports a failure of the store.
func (c *Engine) Resolve(id ident.GroupID) ident.GroupID {
	_ = c.Core.View(func(tx *store.Tx) error {
		id = c.Newest(tx, id)
		return nil
	})
	return id
}

// GetNewest is Get for the group that continues a conversation.
func (c *Engine) GetNewest(tx *store.Tx, id ident.GroupID) (*Group, error) {
	return c.Get(tx, c.Newest(tx, id))
}

// Replaced reports whether a successor continues a group.
func (c *Engine) Replaced(tx *store.Tx, id ident.GroupID) bool { return c.Newest(tx, id) != id }

// Proposed reports whether a group was created as a successor, and no valid record is known to name it.
func (c *Engine) Proposed(tx *store.Tx, id ident.GroupID) bool {
	earlier, ok := c.Linked(tx, devicesync.GroupPredecessor, id)
	if !ok {
		return false
	}
	next, ok := c.Linked(tx, devicesync.GroupSuccessor, earlier)
	return !ok || next != id
}

// Shown reports whether a group is the one that its conversation shows.
func (c *Engine) Shown(tx *store.Tx, id ident.GroupID) bool {
	return !c.Replaced(tx, id) && !c.Proposed(tx, id)
}
