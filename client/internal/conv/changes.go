package conv

import (
	"bytes"
	"slices"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Ref identifies a message. An ID is unique only per author.
type Ref struct {
	Author ident.AccountID
	ID     ident.MessageID
}

// Origin is the author, conversation and time of a change.
type Origin struct {
	By           ident.AccountID
	Conversation string
	Stamp        store.Stamp
	InGroup      bool // not a direct conversation
	Moderates    bool // By may change the messages of others

	// The position of a change from another account in the mailbox.
	MailboxSeq envelope.Seq
	StoredAt   unixms.Time
}

func (c *Conversations) reaction(tx *store.Tx, fx *core.Effects, s Origin, r *bodyv1.Reaction) {
	ref := Ref{ident.AccountID(r.GetAuthor()), ident.MessageID(r.GetMessageId())}
	if !tx.React(store.Reaction{Message: ref.ID, Author: ref.Author, Sender: s.By, Emoji: r.GetEmoji(),
		Conversation: s.Conversation,
		Stamp:        s.Stamp, Removed: r.GetRemove()}) {
		return
	}
	update := core.UpdateReaction
	if content.IsVote(r) {
		update = core.UpdateVote
	} else if !content.IsEmoji(r.GetEmoji()) {
		return
	}
	if m, ok := tx.MessageOf(ref.Author, ref.ID); ok && m.Conversation == s.Conversation && !m.Deleted {
		fx.Emit(core.Event{Kind: core.EventUpdate, Row: &m, Contact: &s.By, Text: update})
	}
}

// edit applies an edit to a message of the same author. raw is the encoded body. An edit that precedes its message
// is kept only as long as the message would be.
func (c *Conversations) edit(tx *store.Tx, fx *core.Effects, s Origin, body *bodyv1.Body, raw []byte) {
	ref := Ref{s.By, ident.MessageID(body.GetEdit().GetMessageId())}
	if _, ok := tx.MessageOf(ref.Author, ref.ID); !ok {
		position := store.Message{Conversation: s.Conversation, Mine: s.By == c.core.Me, SentAt: s.Stamp.At,
			MailboxSeq: s.MailboxSeq, StoredAt: s.StoredAt}
		if c.IsCleared(tx, &position) {
			return
		}
		if t := TimerOfBody(body.GetExpire()); t.After > 0 && !t.AfterRead {
			tx.ExpireEarlyEdit(ref.ID, ref.Author, s.Stamp.At.Add(t.After))
			fx.Then(c.Timed.Fire)
		}
	}
	c.change(tx, fx, s, store.ChangeEdit, ref, raw)
}

func (c *Conversations) deletion(tx *store.Tx, fx *core.Effects, s Origin, d *bodyv1.Deletion) {
	for _, id := range d.GetMessageIds() {
		c.deleteMessage(tx, fx, s, Ref{s.By, ident.MessageID(id)})
	}
	for _, m := range d.GetMessages() {
		if author := ident.AccountID(m.GetAuthor()); author == s.By || s.Moderates {
			c.deleteMessage(tx, fx, s, Ref{author, ident.MessageID(m.GetMessageId())})
		}
	}
}

func (c *Conversations) deleteMessage(tx *store.Tx, fx *core.Effects, s Origin, ref Ref) {
	if c.shouldShare(tx, s, ref) {
		if err := c.shareDeletion(tx, fx, s, ref); err != nil {
			c.core.Log.Debug("deletion not shared", "error", err)
		}
	}
	c.change(tx, fx, s, store.ChangeDelete, ref, nil)
}

// removal applies a deletion that affects only this account.
func (c *Conversations) removal(tx *store.Tx, fx *core.Effects, s Origin, r *bodyv1.Removal) {
	var mark []byte
	if r.GetWithdraws() {
		mark = withdrawal
	}
	for _, m := range r.GetMessages() {
		c.change(tx, fx, s, store.ChangeRemoval, Ref{ident.AccountID(m.GetAuthor()),
			ident.MessageID(m.GetMessageId())}, mark)
	}
}

// withdrawal is the body of the removal of a message that its device showed as not sent.
var withdrawal = []byte{1}

// IsWithdrawn reports whether the user has removed an own message in order to keep it from being sent.
func (c *Conversations) IsWithdrawn(tx *store.Tx, id ident.MessageID) bool {
	return slices.ContainsFunc(tx.Changes(id, c.core.Me), func(ch store.Change) bool {
		return ch.Kind == store.ChangeRemoval && bytes.Equal(ch.Body, withdrawal)
	})
}

// played marks voice messages as played by this account.
func (c *Conversations) played(tx *store.Tx, fx *core.Effects, s Origin, p *bodyv1.Played) {
	for _, r := range p.GetMessages() {
		ref := Ref{ident.AccountID(r.GetAuthor()), ident.MessageID(r.GetMessageId())}
		if !c.AddChange(tx, fx, store.Change{Message: ref.ID, Author: ref.Author, Kind: store.ChangePlayed,
			Conversation: s.Conversation, Stamp: s.Stamp}) {
			continue
		}
		if m, ok := tx.MessageOf(ref.Author, ref.ID); ok {
			c.EmitUpdate(tx, fx, m)
		}
	}
}

func (c *Conversations) change(tx *store.Tx, fx *core.Effects, s Origin, kind store.ChangeKind, ref Ref,
	body []byte) {
	ch := store.Change{Message: ref.ID, Author: ref.Author, Kind: kind, Conversation: s.Conversation,
		Stamp: s.Stamp, Body: body}
	if c.AddChange(tx, fx, ch) {
		c.Reconcile(tx, fx, ref)
	}
}

// AddChange stores a change and reports whether it took effect. A change made in a conversation other than the
// message's is ignored, so that it cannot replace a valid one.
func (c *Conversations) AddChange(tx *store.Tx, fx *core.Effects, ch store.Change) bool {
	if m, ok := tx.MessageOf(ch.Author, ch.Message); ok && m.Conversation != ch.Conversation {
		return false
	}
	return tx.AddChange(ch, unixms.Of(fx.Now))
}

// Reconcile applies a message's stored changes to its row, if the row exists.
func (c *Conversations) Reconcile(tx *store.Tx, fx *core.Effects, ref Ref) {
	m, ok := tx.MessageOf(ref.Author, ref.ID)
	if !ok {
		return
	}
	was := m
	if !c.ApplyStoredChanges(tx, &m) {
		tx.RemoveMessage(&m)
		tx.NoteGone(&m)
		m.Deleted, m.Text, m.Body = true, "", nil
		c.EmitUpdate(tx, fx, m)
		return
	}
	if m.Deleted == was.Deleted && bytes.Equal(m.Body, was.Body) {
		return
	}
	tx.SaveMessage(&m)
	tx.SetText(m.Seq, m.Text, m.Body)
	tx.SetMentioned(m.Seq, m.Mentioned)
	if m.Deleted || m.Folded { // the event of an edit has its text
		c.EmitUpdate(tx, fx, m)
		return
	}
	fx.Emit(core.Event{Kind: core.EventUpdate, Row: &m, Contact: &m.Sender, Text: core.UpdateEdit})
}

// ApplyStoredChanges applies the stored changes of m to m. It returns false if the account removed m.
func (c *Conversations) ApplyStoredChanges(tx *store.Tx, m *store.Message) bool {
	for _, ch := range tx.Changes(m.ID, m.Sender) {
		switch {
		case ch.Conversation != m.Conversation:
		case ch.Kind == store.ChangeRemoval:
			return false
		case ch.Kind == store.ChangeDelivered, ch.Kind == store.ChangeRead:
			if m.Mine {
				advanceState(m, ch.Kind, ch.At, ch.At)
			}
		case ch.Kind == store.ChangeDelete:
			m.Deleted, m.HandedOut, m.Text, m.Body = true, true, "", nil
			m.Edited = false
		case ch.Kind == store.ChangeEdit:
			if body, ok := content.DecodeBody(ch.Body); ok && !m.Deleted {
				m.Edited, m.Text, m.Body = true, body.GetEdit().GetText().GetText(), ch.Body
				m.Mentioned = content.Concerns(body.GetEdit().GetText(), m.Conversation, c.core.Me)
			}
		}
	}
	return true
}

// AddMessage adds a row, taking into account its stored changes, its timer and the conversation's clearing. It
// reports whether a row was added.
func (c *Conversations) AddMessage(tx *store.Tx, fx *core.Effects, m *store.Message,
	expire *bodyv1.Timer) bool {
	if c.IsCleared(tx, m) || c.KeepCleared(tx, fx, m) || !c.SetExpiry(tx, m, expire, unixms.Of(fx.Now)) {
		if _, ok := tx.MessageOf(m.Sender, m.ID); !ok {
			tx.NoteGone(m)
		}
		return false
	}
	if !c.ApplyStoredChanges(tx, m) || !tx.AddMessage(m) {
		return false
	}
	if m.Mine {
		tx.DropReceipts(m.ID, m.Sender)
	}
	if m.ExpiresAt != 0 {
		fx.Then(c.Timed.Fire)
	}
	return true
}

// Refs returns r in the form used in message bodies.
func Refs(r Ref) []*bodyv1.MessageRef {
	return []*bodyv1.MessageRef{{MessageId: r.ID[:], Author: r.Author[:]}}
}

// StampAfter returns the current time or, if that is later, the time just after the message's newest change. A
// later change thus wins despite clock skew.
func (c *Conversations) StampAfter(tx *store.Tx, ref Ref) unixms.Time {
	at := c.core.NowMS()
	for _, ch := range tx.Changes(ref.ID, ref.Author) {
		at = max(at, ch.At+1)
	}
	return max(at, tx.NewestReaction(ref.ID, ref.Author)+1)
}

// ApplyChange applies body if it is a change to a message or a timer, and reports whether it is.
func (c *Conversations) ApplyChange(tx *store.Tx, fx *core.Effects, s Origin, body *bodyv1.Body,
	raw []byte) bool {
	switch k := body.GetKind().(type) {
	case *bodyv1.Body_Reaction:
		c.reaction(tx, fx, s, k.Reaction)
	case *bodyv1.Body_Edit:
		c.edit(tx, fx, s, body, raw)
	case *bodyv1.Body_Deletion:
		c.deletion(tx, fx, s, k.Deletion)
	case *bodyv1.Body_Removal:
		if s.By == c.core.Me {
			c.removal(tx, fx, s, k.Removal)
		} else {
			c.retraction(tx, fx, s, k.Removal)
		}
	case *bodyv1.Body_Played:
		if s.By == c.core.Me {
			c.played(tx, fx, s, k.Played)
		}
	case *bodyv1.Body_Pin:
		c.pin(tx, fx, s, k.Pin)
	case *bodyv1.Body_Timer:
		if !s.InGroup { // a group's timer is part of its state
			c.Timer(tx, fx, s, k.Timer)
		}
	default:
		return false
	}
	return true
}
