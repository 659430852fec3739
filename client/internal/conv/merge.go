package conv

import (
	"cmp"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Merge combines the row m with another device's version of the same message, and reports whether m changed. The
// result does not depend on the order of merges, so the devices converge.
func (c *Conversations) Merge(tx *store.Tx, fx *core.Effects, m store.Message, other *store.Message) bool {
	if m.Conversation != other.Conversation || m.Mine != other.Mine || isPassed(other) && !isPassed(&m) {
		return false
	}
	was := m
	if m.Mine {
		mergeState(tx, &m, other, unixms.Of(fx.Now))
	}
	mergePosition(&m, other)
	lostAfterStore := (m.State == store.StateFailed || m.State == store.StateQueued) && m.StoredAt != 0
	if m.Mine && m.MailboxSeq != 0 && !lostAfterStore && !tx.Sending(&m) { // the group's mailbox has it
		m.State, m.Cause = store.StateStored, ""
		m.StoredAt = cmp.Or(m.StoredAt, other.StoredAt, unixms.Of(fx.Now))
	}
	moved := m.MailboxSeq != was.MailboxSeq || m.SentAt != was.SentAt || !m.Mine && m.StoredAt != was.StoredAt
	if moved {
		tx.SetPosition(&m)
		c.ConversationChanged(fx, m.Conversation)
	}
	if m.Folded != was.Folded {
		tx.SetFolded(&m)
		c.ConversationChanged(fx, m.Conversation)
	}
	if m.Mine && m.MailboxSeq == 0 && !tx.Sending(&m) {
		c.mergeTimer(fx, &m, other, m.SentAt > was.SentAt)
	}
	if m.State != was.State || m.Cause != was.Cause || m.ExpiresAt != was.ExpiresAt {
		c.SaveState(tx, fx, &m)
	}
	if isProvisional(&was) && other.MailboxSeq != 0 && other.ExpiresAt != 0 {
		m.ExpiresAt = other.ExpiresAt
		tx.SetMailboxPosition(&m)
		fx.Then(c.Timed.Fire)
	}
	return moved || m.State != was.State || m.Folded != was.Folded
}

// isProvisional reports whether m is an own message whose expiry may be unknown. No timer runs while it is queued, and a
// timer that its group set meanwhile applies only once it is read back from the group's mailbox.
func isProvisional(m *store.Message) bool {
	_, err := ident.ParseGroupID(m.Conversation)
	inGroup := err == nil
	return m.Mine && (m.State == store.StateQueued || inGroup && m.MailboxSeq == 0)
}

// progress orders the states that one attempt to send a message passes through before a receipt arrives.
var progress = map[store.State]int{store.StateQueued: 1, store.StateStored: 2, store.StateFailed: 3}

// mergeState merges the delivery states of an own message. A receipt outranks all else. Otherwise the later attempt
// counts, since resending gives a message a new time.
func mergeState(tx *store.Tx, m, other *store.Message, now unixms.Time) {
	switch {
	case other.State == store.StateRead:
		advanceState(m, store.ChangeRead, cmp.Or(other.ReadAt, now), cmp.Or(other.StoredAt, now))
		tx.NoteReceipt(m.ID)
	case other.State == store.StateDelivered:
		advanceState(m, store.ChangeDelivered, cmp.Or(other.DeliveredAt, now), cmp.Or(other.StoredAt, now))
		tx.NoteReceipt(m.ID)
	case progress[m.State] == 0 || progress[other.State] == 0 || tx.Sending(m):
	case other.SentAt > m.SentAt, other.SentAt == m.SentAt && progress[other.State] > progress[m.State]:
		m.State, m.Cause, m.StoredAt = other.State, other.Cause, other.StoredAt
	case other.SentAt == m.SentAt && other.State == m.State:
		m.Cause = cmp.Or(m.Cause, other.Cause)
	}
}

// mergeTimer updates the timer of an own message whose state is merged. resent reports whether other is a later
// attempt to send it.
func (c *Conversations) mergeTimer(fx *core.Effects, m, other *store.Message, resent bool) {
	switch {
	case m.State == store.StateFailed && m.StoredAt == 0 && m.SentAt == other.SentAt:
		m.ExpiresAt = cmp.Or(m.ExpiresAt, other.ExpiresAt)
		fx.Then(c.Timed.Fire)
	case resent && m.StoredAt != 0:
		c.RestartTimer(fx, m, min(max(m.StoredAt, other.StoredAt), unixms.Of(fx.Now)))
	}
}

// mergePosition keeps the first position in the mailbox of a message that was stored twice, and its latest sending
// time. Each device dates some notices itself, so the earliest time of a notice counts.
func mergePosition(m, other *store.Message) {
	earlier := cmp.Or(cmp.Compare(other.MailboxSeq, m.MailboxSeq), cmp.Compare(other.StoredAt, m.StoredAt)) < 0
	if other.MailboxSeq == m.MailboxSeq {
		m.Folded = m.Folded || other.Folded // release 0.6 folds nothing
	} else if other.MailboxSeq != 0 && (m.MailboxSeq == 0 || earlier) {
		m.Folded = other.Folded
	}
	if other.MailboxSeq != 0 && (m.MailboxSeq == 0 || earlier) {
		m.MailboxSeq = other.MailboxSeq
		if !m.Mine {
			m.StoredAt = other.StoredAt
		}
	}
	if m.Notice {
		m.SentAt = min(m.SentAt, other.SentAt)
	} else {
		m.SentAt = max(m.SentAt, other.SentAt)
	}
}

// Admit prepares a message from another device for insertion: it applies the stored changes and starts the timer if
// the message was read. It returns false if the message was removed or cleared, has expired, or was sent while its
// author was blocked.
func (c *Conversations) Admit(tx *store.Tx, fx *core.Effects, m *store.Message) bool {
	now := unixms.Of(fx.Now)
	if !m.Mine && m.ExpireAfter != 0 && m.ExpiresAt == 0 {
		c.startIfRead(tx, m, now)
	}
	block := c.people.Block(tx, m.Sender)
	expired := m.ExpiresAt != 0 && m.ExpiresAt <= now
	blocked := !m.Mine && block.Cuts() && block.Covers(m.StoredAt)
	if expired || blocked || c.IsCleared(tx, m) || c.KeepCleared(tx, fx, m) || !c.ApplyStoredChanges(tx, m) {
		tx.NoteGone(m)
		return false
	}
	// A record without an expiry can arrive after its message has expired.
	if isProvisional(m) && !m.Deleted && tx.IsGone(m.ID, m.Sender, m.Conversation) {
		return false
	}
	if m.Mine { // the receipt of a queued message may have arrived first
		startIfStored(m)
	}
	if m.ExpiresAt != 0 {
		fx.Then(c.Timed.Fire)
	}
	return true
}
