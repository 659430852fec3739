package messages

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// effectiveTimer returns the effective timer of a message: its own, capped by the group's.
func (c *Messages) effectiveTimer(tx *store.Tx, g *member.Group, own *bodyv1.Timer) *bodyv1.Timer {
	return capTimer(own, c.TimerOf(tx, g))
}

// repeatedTimer returns the timer for the repetition of an own text: the one that it got at its first position in the mailbox.
// If no device has read it back from there, the group's present timer has to stand in for that.
func (c *Messages) repeatedTimer(tx *store.Tx, g *member.Group, id ident.MessageID, own *bodyv1.Timer) *bodyv1.Timer {
	row, ok := tx.MessageOf(c.Core.Me, id)
	switch {
	case !ok || row.MailboxSeq == 0:
		return c.effectiveTimer(tx, g, own)
	case row.ExpiresAt != 0:
		left := row.ExpiresAt.Sub(c.Core.NowMS())
		return capTimer(own, uint32(max(left/time.Second, 1)))
	case row.ExpireAfter == own.GetSeconds():
		return own
	}
	return capTimer(own, row.ExpireAfter)
}

// capTimer returns t if it ends within limit seconds from sending, and otherwise a timer of that length. 0 is no limit.
func capTimer(t *bodyv1.Timer, limit uint32) *bodyv1.Timer {
	if s := t.GetSeconds(); limit == 0 || t.GetMode() == bodyv1.Timer_MODE_AFTER_SEND && s > 0 && s <= limit {
		return t
	}
	return &bodyv1.Timer{Mode: bodyv1.Timer_MODE_AFTER_SEND, Seconds: limit}
}
