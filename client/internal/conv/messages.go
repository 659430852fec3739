package conv

import (
	"encoding/hex"
	"math"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// EmitMessage tells of a new row. One that was deleted before it came is no news.
func (c *Conversations) EmitMessage(tx *store.Tx, fx *core.Effects, m store.Message) {
	kind := core.EventMessage
	if m.Deleted {
		kind = core.EventUpdate
	}
	fx.Emit(core.Event{Kind: kind, Row: &m})
}

// EmitUpdate tells that a message changed.
func (c *Conversations) EmitUpdate(tx *store.Tx, fx *core.Effects, m store.Message) {
	f := core.Event{Kind: core.EventUpdate, Row: &m}
	if m.Deleted {
		f.Text = core.UpdateDeletion
		if c.onDeleted != nil {
			fx.Then(c.onDeleted)
		}
	}
	fx.Emit(f)
}

// SaveState writes how far a message of ours has come, and tells. Its timer runs from when the nodes had it.
func (c *Conversations) SaveState(tx *store.Tx, fx *core.Effects, m *store.Message) {
	switch {
	case m.ExpireAfter == 0:
	case m.StoredAt == 0:
		m.ExpiresAt = 0
	case m.ExpiresAt == 0:
		m.ExpiresAt = m.StoredAt + 1000*unixms.Time(m.ExpireAfter)
		fx.Then(c.Timed.Fire)
	}
	tx.SaveMessage(m)
	fx.Emit(core.Event{Kind: core.EventState, Row: m})
}

// ReadUpTo is the sequence number in the own mailbox up to which a conversation is read.
func (c *Conversations) ReadUpTo(tx *store.Tx, conversation string) envelope.Seq {
	upTo, at := c.read(conversation)
	return tx.Reached(conversation, upTo, at)
}

// read returns up to which number a conversation was read, and when that can have been at the latest.
func (c *Conversations) read(conversation string) (upTo envelope.Seq, at unixms.Time) {
	subject := SubjectOf(conversation)
	upTo, at = envelope.Seq(c.core.Docs.Number(devicesync.ConvReadUpTo, subject)), math.MaxInt64
	if last := c.core.Docs.Number(devicesync.ConvReadAt, subject); last > 0 { // earlier versions did not say
		at = latest(unixms.Time(last))
	}
	return upTo, at
}

// latest is what a node's clock can have shown when a device's showed at.
func latest(at unixms.Time) unixms.Time { return content.Capped(math.MaxInt64, at) }

// SubjectOfPeer is the subject of a peer's conversation in its document.
func SubjectOfPeer(peer ident.Peer) string {
	key := peer.Key()
	return string(key[:])
}

// SubjectOf is the subject of a conversation in its document.
func SubjectOf(conversation string) string {
	b, err := hex.DecodeString(conversation)
	if err != nil {
		return ""
	}
	return string(b)
}

// ApplyClearing removes what the document says was cleared in a conversation.
func (c *Conversations) ApplyClearing(tx *store.Tx, conversation string) {
	if seq, at := c.cleared(conversation); seq > 0 || at > 0 {
		tx.Clear(conversation, tx.Reached(conversation, seq, latest(at)), at)
	}
}

// cleared returns up to where a conversation was cleared: what came in, and what own devices sent.
func (c *Conversations) cleared(conversation string) (seq envelope.Seq, sentAt unixms.Time) {
	subject := SubjectOf(conversation)
	return envelope.Seq(c.core.Docs.Number(devicesync.ConvClearedSeq, subject)),
		unixms.Time(c.core.Docs.Number(devicesync.ConvClearedAt, subject))
}

// IsCleared reports whether a message belongs to what was cleared in its conversation.
func (c *Conversations) IsCleared(m *store.Message) bool {
	seq, sentAt := c.cleared(m.Conversation)
	if m.Mine {
		return m.SentAt <= sentAt
	}
	return m.MailboxSeq != 0 && m.MailboxSeq <= seq && m.StoredAt <= latest(sentAt)
}

// ConversationMerged brings messages in step with what another device did to their conversation.
func (c *Conversations) ConversationMerged(tx *store.Tx, fx *core.Effects, conversation string) {
	c.ApplyClearing(tx, conversation)
	c.startTimers(tx, fx, conversation)
	c.ConversationChanged(fx, conversation)
}

// ConversationChanged tells that what is known of a conversation changed.
func (c *Conversations) ConversationChanged(fx *core.Effects, conversation string) {
	fx.Emit(core.Event{Kind: core.EventConversation, Conversation: conversation})
}

// Outgoing is a text to send.
type Outgoing struct {
	ID            ident.MessageID
	Text          string
	ReplyTo       *ident.MessageID
	ReplyToAuthor *ident.AccountID
	Expire        *Timer // nil: the conversation's timer
	Mentions      []ident.AccountID
	Files         []*bodyv1.Attachment // the message leaves once the nodes have them
	Link          *bodyv1.LinkPreview
	Automatic     bool
}

// Sent is a text that was queued: durable, not yet on its way.
type Sent struct {
	ID           ident.MessageID
	Conversation string
	QueuedAt     time.Time
	Existed      bool // the ID was sent before; nothing was queued
}

// Due is when the first delivery of a new message of ours leaves: at once, or when its files are stored.
func Due(tx *store.Tx, id ident.MessageID) unixms.Time {
	if tx.FilesWait(id) {
		return store.Held
	}
	return 0
}

// EmitQueued tells of a new message of ours.
func (c *Conversations) EmitQueued(fx *core.Effects, row *store.Message) {
	fx.Emit(core.Event{Kind: core.EventMessage, Row: row})
	if row.ExpiresAt != 0 {
		fx.Then(c.Timed.Fire)
	}
}

// SentBefore says what became of a message of ours whose ID is known.
func (c *Conversations) SentBefore(tx *store.Tx, id ident.MessageID) (Sent, error) {
	old, _ := tx.MessageOf(c.core.Me, id)
	return Sent{ID: id, Conversation: old.Conversation, QueuedAt: old.SentAt.Time(),
		Existed: true}, tx.Err()
}

// Copy is what own devices are told of something that this one sent.
type Copy struct {
	account.SentCopy
	Alone bool // a note to self, or a removal: nobody else is told
}

// QueueCopy adds the delivery of a copy. It waits for the delivery to the recipient, if there is one, so that
// a node that hosts both mailboxes cannot pair the two by time.
func (c *Conversations) QueueCopy(tx *store.Tx, cp Copy) {
	due := store.Held
	if cp.Alone && !tx.FilesWait(cp.ID) {
		due = cp.SentAt
	}
	tx.AddDelivery(&store.Delivery{Kind: store.DeliveryCopy, Peer: c.core.Me.Key(), Message: cp.ID,
		SentAt: cp.SentAt,
		Body:   cp.Encode(), Due: due})
}
