package conv

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A device shows its own pin at once, but a group ignores the pin if the account has lost its role meanwhile. Devices
// therefore keep the pin that the group last accepted beside the one that they show. Going back to it takes a stamp
// after the ignored pin's, because other devices of the account may have copied that pin.

// pin pins or unpins a message. Pins from unapproved accounts are ignored.
func (c *Conversations) pin(tx *store.Tx, fx *core.Effects, s Origin, p *bodyv1.Pin) {
	if s.InGroup && !s.Moderates {
		return
	}
	if peer, err := ident.ParseAccountID(s.Conversation); err == nil && s.By != c.core.Me {
		if p, err := c.people.Get(tx, peer); err != nil || !p.Approved {
			return
		}
	}
	ref := pinnedRef(p)
	ch := store.Change{Message: ref.ID, Author: ref.Author, Kind: store.ChangePin,
		Conversation: s.Conversation, Stamp: s.Stamp}
	if !p.GetRemove() {
		ch.Body = []byte{1}
	}
	shown, accepted := pinsOf(tx, ref, s.Conversation)
	switch {
	case !s.InGroup:
	case s.MailboxSeq != 0:
		if c.acceptPin(tx, fx, ch) && shown.Change == accepted.Change && shown.At > accepted.At {
			ch.At = max(ch.At, shown.At+1) // it replaces a pin that RevertPin has stamped anew
		}
	case accepted.Kind != store.ChangeAcceptedPin:
		c.acceptPin(tx, fx, shown) // it came with a history, or there is none
	}
	c.showPin(tx, fx, ch)
}

// RevertPin undoes an own pin that the other members ignore, and reports whether it had been applied.
func (c *Conversations) RevertPin(tx *store.Tx, fx *core.Effects, s Origin, p *bodyv1.Pin) bool {
	shown, accepted := pinsOf(tx, pinnedRef(p), s.Conversation)
	if shown.Change != s.Stamp.Change {
		return false
	}
	accepted.Kind, accepted.At = store.ChangePin, max(shown.At, accepted.At)+1
	c.showPin(tx, fx, accepted)
	c.core.Doubt(tx, fx)
	return true
}

func pinnedRef(p *bodyv1.Pin) Ref {
	return Ref{ident.AccountID(p.GetMessage().GetAuthor()), ident.MessageID(p.GetMessage().GetMessageId())}
}

// pinsOf returns the pin of a message that this device shows, and the one that its group has accepted. One that does
// not exist unpins the message, and has no kind and no stamp.
func pinsOf(tx *store.Tx, ref Ref, conversation string) (shown, accepted store.Change) {
	shown = store.Change{Message: ref.ID, Author: ref.Author, Conversation: conversation}
	accepted = shown
	for _, ch := range tx.Changes(ref.ID, ref.Author) {
		switch {
		case ch.Conversation != conversation:
		case ch.Kind == store.ChangePin:
			shown = ch
		case ch.Kind == store.ChangeAcceptedPin:
			accepted = ch
		}
	}
	return shown, accepted
}

// acceptPin records a pin as accepted by its group, and reports whether it is the newest.
func (c *Conversations) acceptPin(tx *store.Tx, fx *core.Effects, ch store.Change) bool {
	ch.Kind = store.ChangeAcceptedPin
	return c.AddChange(tx, fx, ch)
}

func (c *Conversations) showPin(tx *store.Tx, fx *core.Effects, ch store.Change) {
	if !c.AddChange(tx, fx, ch) {
		return
	}
	c.ConversationChanged(fx, ch.Conversation)
	if m, ok := tx.MessageOf(ch.Author, ch.Message); ok && m.Conversation == ch.Conversation {
		c.EmitUpdate(tx, fx, m)
	}
}
