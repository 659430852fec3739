package conv

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// What a user writes before the cluster has answered is dated by the local clock. If that is ahead, the message stays below
// all answers, and so does each later one, which is dated after it. A change would likewise win against later ones.

// dateSlack is how far ahead a message may be dated: it follows its predecessor, which is placed up to 5 s after its arrival.
const dateSlack = 10 * time.Second

// IsAhead reports whether a date is later than any that a message gets which is written at now.
func IsAhead(date, now unixms.Time) bool { return date > now.Add(dateSlack) }

// CorrectDates moves the account's messages, changes and drafts out of the future, and reports whether a delivery has changed.
// Call it only once the cluster has answered.
func (c *Conversations) CorrectDates(tx *store.Tx, fx *core.Effects) (changed bool) {
	now := unixms.Of(fx.Now)
	limit := latest(now) // other devices cap dates there, so they may have set any up to it
	changed = tx.HurryDatedAfter(now.Add(dateSlack), c.core.CopyDue(now))
	var previous unixms.Time
	for _, m := range tx.OwnMessagesAfter(now.Add(dateSlack)) {
		date := now
		if m.StoredAt != 0 {
			if m.SentAt <= limit {
				continue
			}
			date = min(m.StoredAt, now)
		}
		date = max(date, previous+1)
		previous = date
		changed = redateDeliveries(tx, m.ID, m.SentAt, date) || changed
		tx.RedateMessage(&m, date)
		c.ConversationChanged(fx, m.Conversation)
	}
	// A change is dated after the last one that it replaces, which may be at the limit.
	for i, ch := range tx.ChangesQueuedAfter(limit.Add(dateSlack)) {
		date := limit + unixms.Time(i)
		changed = redateDeliveries(tx, ch.Change, ch.At, date) || changed
		tx.RedateChange(ch, date)
	}
	tx.CapDrafts(limit.Add(dateSlack), now)
	return changed
}

// redateDeliveries gives the deliveries of a message or a change another date, and reports whether there are any.
func redateDeliveries(tx *store.Tx, id ident.MessageID, from, to unixms.Time) bool {
	legs := tx.DeliveriesDated(id, from)
	for _, leg := range legs {
		if leg.Kind == store.DeliveryCopy {
			if sent, err := account.DecodeSentCopy(leg.Body); err == nil {
				sent.SentAt = to
				tx.SetDeliveryBody(leg.ID, sent.Encode())
			}
		}
		tx.RedateDelivery(leg.ID, to)
	}
	return len(legs) > 0
}
