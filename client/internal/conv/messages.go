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

// EmitMessage emits the event for a new row, or an update if the message is folded or was deleted before it arrived.
func (c *Conversations) EmitMessage(tx *store.Tx, fx *core.Effects, m store.Message) {
	kind := core.EventMessage
	if m.Deleted || m.Folded {
		kind = core.EventUpdate
	}
	fx.Emit(core.Event{Kind: kind, Row: &m})
}

// Fold folds the row of m if it has m's position. A message that was stored twice is judged at its first one.
func (c *Conversations) Fold(tx *store.Tx, fx *core.Effects, m *store.Message) {
	row, ok := tx.MessageOf(m.Sender, m.ID)
	if !ok || row.Folded || row.Conversation != m.Conversation || row.MailboxSeq != m.MailboxSeq {
		return
	}
	row.Folded = true
	tx.SetFolded(&row)
	c.EmitUpdate(tx, fx, row)
}

// FoldEdited folds the message of an edit whose author may not post. Closing a poll shows no new text.
func (c *Conversations) FoldEdited(tx *store.Tx, fx *core.Effects, s Origin, edit *bodyv1.Edit) {
	row, ok := tx.MessageOf(s.By, ident.MessageID(edit.GetMessageId()))
	if ok && row.Conversation == s.Conversation && !content.ClosesPoll(row.Body, edit.GetText()) {
		c.Fold(tx, fx, &row)
	}
}

// EmitUpdate emits the event for a changed message.
func (c *Conversations) EmitUpdate(tx *store.Tx, fx *core.Effects, m store.Message) {
	f := core.Event{Kind: core.EventUpdate, Row: &m}
	if m.Deleted {
		f.Text = core.UpdateDeletion
		fx.Then(c.Deleted.Fire)
	}
	fx.Emit(f)
}

// SaveState saves the delivery state of an outgoing message and emits an event. The message's timer starts when
// the cluster has stored it.
func (c *Conversations) SaveState(tx *store.Tx, fx *core.Effects, m *store.Message) {
	if startIfStored(m) {
		fx.Then(c.Timed.Fire)
	}
	tx.SaveMessage(m)
	fx.Emit(core.Event{Kind: core.EventState, Row: m})
}

// ReadUpTo returns the sequence number in the account's mailbox up to which a conversation is read.
func (c *Conversations) ReadUpTo(tx *store.Tx, conversation string) envelope.Seq {
	upTo, at := c.read(tx, conversation)
	return tx.Reached(conversation, upTo, at)
}

// read returns the sequence number up to which a conversation was read, and an upper bound of the time.
func (c *Conversations) read(tx *store.Tx, conversation string) (upTo envelope.Seq, at unixms.Time) {
	subject := SubjectOf(conversation)
	upTo, at = envelope.Seq(c.core.Docs(tx).Number(devicesync.ConvReadUpTo, subject)), math.MaxInt64
	if last := c.core.Docs(tx).Number(devicesync.ConvReadAt, subject); last > 0 { // not set by earlier versions
		at = latest(unixms.Time(last))
	}
	return upTo, at
}

// latest returns the latest time that a node's clock can have shown when a device's showed at.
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

// ConversationMerged updates a conversation's messages after another device changed its document.
func (c *Conversations) ConversationMerged(tx *store.Tx, fx *core.Effects, conversation string) {
	c.keepUnseen(tx, fx, conversation)
	c.ApplyClearing(tx, conversation)
	// A device of release 0.7 records no time for its clearing, and does not send the end of the draft.
	docs, subject := c.core.Docs(tx), SubjectOf(conversation)
	if docs.Number(devicesync.ConvClearedWhen, subject) < docs.Number(devicesync.ConvClearedAt, subject) {
		c.EndDraft(tx, conversation, c.ClearedWhen(tx, conversation))
	}
	c.startTimers(tx, fx, conversation)
	c.ConversationChanged(fx, conversation)
}

// ConversationChanged emits the event for a change to a conversation's state, once in a transaction.
func (c *Conversations) ConversationChanged(fx *core.Effects, conversation string) {
	if !fx.EmittedFor(conversation) {
		fx.Emit(core.Event{Kind: core.EventConversation, Conversation: conversation})
	}
}

// Outgoing is a text to send.
type Outgoing struct {
	ID            ident.MessageID
	Text          string
	ReplyTo       *ident.MessageID
	ReplyToAuthor *ident.AccountID
	Expire        *Timer // nil: the conversation's timer
	Mentions      []ident.AccountID
	MentionAll    bool
	Files         []*bodyv1.Attachment // the message is sent once they are uploaded
	Link          *bodyv1.LinkPreview
	Automatic     bool
	Poll          *bodyv1.Poll
}

// Sent describes a text that is durably queued but not yet sent.
type Sent struct {
	ID           ident.MessageID
	Conversation string
	QueuedAt     time.Time
	Existed      bool // the ID was sent before; nothing was queued
}

// Due returns the due time of a new message's first delivery: 0, or store.Held while its files upload.
func Due(tx *store.Tx, id ident.MessageID) unixms.Time {
	if tx.FilesWait(id) {
		return store.Held
	}
	return 0
}

// EmitQueued emits the event for a new outgoing message.
func (c *Conversations) EmitQueued(fx *core.Effects, row *store.Message) {
	fx.Emit(core.Event{Kind: core.EventMessage, Row: row})
	if row.ExpiresAt != 0 {
		fx.Then(c.Timed.Fire)
	}
}

// SentBefore returns the result of sending a message whose ID was already used.
func (c *Conversations) SentBefore(tx *store.Tx, id ident.MessageID) (Sent, error) {
	old, _ := tx.MessageOf(c.core.Me, id)
	return Sent{ID: id, Conversation: old.Conversation, QueuedAt: old.SentAt.Time(),
		Existed: true}, tx.Err()
}

// Copy is the copy of a sent message for the account's other devices.
type Copy struct {
	account.SentCopy
	// Held makes the copy wait until the recipient's mailbox has the message, because the other devices then show it
	// as stored.
	Held bool
}

// QueueCopy queues the delivery of a copy.
func (c *Conversations) QueueCopy(tx *store.Tx, cp Copy) {
	due := Due(tx, cp.ID)
	switch {
	case cp.Held:
		due = store.Held
	case due != store.Held && c.core.Quiet(tx) && mayWait(cp, c.core.Me):
		due = core.NextRound(c.core.NowMS())
	}
	tx.AddDelivery(&store.Delivery{Kind: store.DeliveryCopy, Peer: c.core.Me.Key(), Message: cp.ID,
		SentAt: cp.SentAt,
		Body:   cp.Encode(), Due: due})
}

// mayWait reports whether quiet mode delays a copy. A note to self goes nowhere else, and a deletion must not leave its
// message on the other devices.
func mayWait(cp Copy, me ident.AccountID) bool {
	body, _ := content.DecodeBody(cp.Body)
	return cp.To != me.Key() && body.GetDeletion() == nil && body.GetRemoval() == nil
}

// maxShownQueued is the size in bytes of the largest body that ShowQueued sends.
const maxShownQueued = 8 << 10

// ShowQueued sends a text to the other devices at the same time as to its recipient, ahead of its held copy. Only
// latency depends on this, so it skips long texts, texts whose files are uploading, a backlog, and quiet mode.
func (c *Conversations) ShowQueued(tx *store.Tx, m *store.Message) {
	if c.core.Quiet(tx) || len(m.Body) > maxShownQueued || tx.FilesWait(m.ID) {
		return
	}
	// The deliveries belong to no message, so that pending ones are found by index. There are two, because the last
	// text may have been acknowledged just before its queued copy.
	for _, slot := range []ident.MessageID{{1}, {2}} {
		delivery := store.Delivery{Kind: store.DeliveryQueued, Peer: c.core.Me.Key(), Message: slot, SentAt: m.SentAt,
			Body: m.ID[:]}
		if !tx.DeliveryPending(delivery.Peer, slot) {
			tx.AddDelivery(&delivery)
			return
		}
	}
}

// Duplicate handles a message that arrives again at the position and times of m. A sender repeats a message after
// a restore of the cluster, which puts it behind the position up to which its conversation was cleared. Devices
// that see only the repetition must learn that it is gone.
func (c *Conversations) Duplicate(tx *store.Tx, fx *core.Effects, m *store.Message) {
	row, ok := tx.MessageOf(m.Sender, m.ID)
	if ok && !row.Mine && row.Folded != m.Folded && m.MailboxSeq < row.MailboxSeq {
		row.Folded = m.Folded
		tx.SetFolded(&row)
	}
	// Another device has repeated it. While that waited, its row was dated 1 ms after its delivery.
	if ok && row.Mine && row.State == store.StateQueued && m.SentAt+1 >= row.SentAt && !tx.Sending(&row) {
		row.State = store.StateStored
		row.Cause = ""
		row.StoredAt = m.StoredAt
		c.SaveState(tx, fx, &row)
	}
	if ok && row.Mine && row.MailboxSeq == 0 { // this device has resent it
		row.MailboxSeq = m.MailboxSeq
		tx.SetPosition(&row)
		c.core.Doubt(tx, fx)
	} else if ok && row.Mine && row.State == store.StateFailed && m.SentAt > row.SentAt { // another device has
		c.core.Doubt(tx, fx)
	}
	tx.CorrectPosition(m.Sender, m.ID, m.MailboxSeq, m.StoredAt, m.SentAt)
	c.KeepCleared(tx, fx, m)
	for _, ch := range tx.Changes(m.ID, m.Sender) {
		// A device without history compares only the removals since its link.
		if ch.Kind == store.ChangeRemoval && ch.At < m.StoredAt {
			ch.At = m.StoredAt
			tx.AddChange(ch, unixms.Of(fx.Now))
			c.core.Doubt(tx, fx)
		}
	}
}
