package conv

import (
	"encoding/hex"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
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

// EarliestDate returns the date for a message that is written at now. An earlier one would count as cleared.
func (c *Conversations) EarliestDate(tx *store.Tx, conversation string, now unixms.Time) unixms.Time {
	return max(now, c.clearingOf(tx, conversation).upTo+1)
}

// nowIn returns now, or the later time at which the cluster stored a message of a conversation before its clock was set back.
func (c *Conversations) nowIn(tx *store.Tx, conversation string, now unixms.Time) unixms.Time {
	if conversation == c.core.Me.String() && !c.core.Keys.ManyDevices() {
		return now // no node stores these notes
	}
	return max(now, tx.LastStoredAfter(conversation, now))
}

// CorrectDocuments moves the unshared blocks, clearings, read marks and the like out of the future. Call it only once the
// cluster has answered.
func (c *Conversations) CorrectDocuments(tx *store.Tx, fx *core.Effects) error {
	now := unixms.Of(fx.Now)
	touched := c.core.Docs(tx).Redate(func(_ devicesync.Doc, subject string, t unixms.Time) unixms.Time {
		if !IsAhead(t, now) {
			return t
		}
		if present := c.nowIn(tx, hex.EncodeToString([]byte(subject)), now); IsAhead(t, present) {
			return present
		}
		return t
	})
	if len(touched) == 0 {
		return tx.Err()
	}
	for _, t := range touched {
		conversation := hex.EncodeToString([]byte(t.Subject))
		if tx.CapTimerStarts(conversation, c.nowIn(tx, conversation, now)) {
			fx.Then(c.Timed.Fire)
		}
		c.ConversationChanged(fx, conversation)
	}
	return c.core.SaveDocuments(tx)
}

// correctMessages moves the account's messages out of the future, and reports whether a delivery has changed.
func (c *Conversations) correctMessages(tx *store.Tx, fx *core.Effects) (changed bool) {
	now := unixms.Of(fx.Now)
	var previous unixms.Time
	for _, m := range tx.OwnMessagesAfter(now.Add(dateSlack)) {
		present := c.nowIn(tx, m.Conversation, now)
		earliest := c.EarliestDate(tx, m.Conversation, present+1)
		date := earliest
		if m.StoredAt != 0 {
			if m.SentAt <= latest(earliest) { // other devices cap dates there, so they may have set any up to it
				continue
			}
			date = c.EarliestDate(tx, m.Conversation, min(m.StoredAt, present))
		} else if !IsAhead(m.SentAt, earliest) {
			continue
		}
		date = max(date, previous+1)
		previous = date
		changed = redateDeliveries(tx, m.ID, m.SentAt, date) || changed
		tx.RedateMessage(&m, date)
		c.ConversationChanged(fx, m.Conversation)
	}
	return changed
}

// CorrectDates moves the account's messages, changes and drafts out of the future, and reports whether a delivery has changed.
// Call it after CorrectDocuments.
func (c *Conversations) CorrectDates(tx *store.Tx, fx *core.Effects) (changed bool) {
	now := unixms.Of(fx.Now)
	limit := latest(now)
	changed = tx.HurryDatedAfter(now.Add(dateSlack), c.core.CopyDue(tx, now))
	changed = c.correctMessages(tx, fx) || changed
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
	deliveries := tx.DeliveriesDated(id, from)
	for _, delivery := range deliveries {
		if delivery.Kind == store.DeliveryCopy {
			if sent, err := account.DecodeSentCopy(delivery.Body); err == nil {
				sent.SentAt = to
				tx.SetDeliveryBody(delivery.ID, sent.Encode())
			}
		}
		tx.RedateDelivery(delivery.ID, to)
	}
	return len(deliveries) > 0
}
