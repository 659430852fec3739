package inbox

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// An answer shows that a device is online. The user sees the messages that cause receipts, but not a query, a
// repetition or a useless invitation. An account therefore gets answers to such mail only in a few short turns.

const (
	turnLength  = time.Minute // so that the parts of one query, or several resent messages, share a turn
	turnsAtOnce = 3
	turnEvery   = 8 * time.Hour
	// blockedEvery replaces turnEvery for a blocked account, which only needs to learn of its standing in a group.
	blockedEvery = 7 * core.Day
	// maxOwed limits the receipts that wait for an account's next turn. The oldest are dropped.
	maxOwed = 4 * content.MaxReceiptIDs
)

// MayAnswer reports whether an account may now get an answer to mail that the user does not see, and counts that
// answer. In quiet mode the caller must delay it until the next round.
func (c *Inbox) MayAnswer(tx *store.Tx, to ident.AccountID) bool {
	now := c.core.NowMS()
	turn := metaTurn.For(to.String()).Get(tx)
	refilled := max(metaRefilled.For(to.String()).Get(tx), now)
	switch {
	case turn > now.Add(turnLength), turn < c.core.RestoreTime(tx): // the clock was wrong, or the answers were lost
		refilled = now
	case now.Sub(turn) < turnLength:
		return true
	case refilled.Sub(now) > (turnsAtOnce-1)*turnEvery, c.people.Blocked(tx, to) && now.Sub(turn) < blockedEvery:
		return false
	}
	metaTurn.For(to.String()).Set(tx, now)
	metaRefilled.For(to.String()).Set(tx, refilled.Add(turnEvery))
	return true
}

// answerQuery tells an approved contact which of their messages have arrived.
func (c *Inbox) answerQuery(tx *store.Tx, fx *core.Effects, m *Mail) error {
	c.AcknowledgeUnseen(tx, fx, m, idsOf(m.Body.GetReceipt())...)
	return tx.Err()
}

// AcknowledgeUnseen answers m, which the user does not see, with the receipts of ids in its sender's next turn. Only
// approved contacts get receipts.
func (c *Inbox) AcknowledgeUnseen(tx *store.Tx, fx *core.Effects, m *Mail, ids ...ident.MessageID) {
	if !m.From.Approved || m.Sender == c.core.Me || c.people.Blocked(tx, m.Sender) || len(ids) == 0 {
		return
	}
	all := slices.DeleteFunc(owedTo(tx, m.Sender), func(id ident.MessageID) bool { return slices.Contains(ids, id) })
	all = append(all, ids...)
	var owed []byte
	for _, id := range all[max(len(all)-maxOwed, 0):] {
		owed = append(owed, id[:]...)
	}
	metaOwed.For(m.Sender.String()).Set(tx, owed)
	if c.MayAnswer(tx, m.Sender) {
		c.queueOwed(tx, fx, m.Sender)
	}
}

func owedTo(tx *store.Tx, to ident.AccountID) (ids []ident.MessageID) {
	const size = len(ident.MessageID{})
	for b := metaOwed.For(to.String()).Get(tx); len(b) >= size; b = b[size:] {
		ids = append(ids, ident.MessageID(b))
	}
	return ids
}

// queueOwed queues the receipts that wait for an account's turn.
func (c *Inbox) queueOwed(tx *store.Tx, fx *core.Effects, to ident.AccountID) {
	byKind := map[bodyv1.Receipt_Kind][]ident.MessageID{}
	for _, id := range owedTo(tx, to) {
		kind := bodyv1.Receipt_KIND_MISSING
		if _, shown := tx.MessageOf(to, id); shown || tx.WasSeen(to, id) || tx.IsGone(id, to, to.String()) {
			kind = bodyv1.Receipt_KIND_DELIVERED
		}
		byKind[kind] = append(byKind[kind], id)
	}
	if len(byKind) == 0 {
		return
	}
	metaOwed.For(to.String()).Drop(tx)
	for kind, ids := range byKind {
		if err := c.convs.QueueReceipts(tx, to, kind, ids, c.core.AnswerTime(tx, unixms.Of(fx.Now))); err != nil {
			c.core.Log.Debug("receipts not queued", "error", err)
		}
	}
	fx.Kick(to)
}

// OwesReceipts reports whether any account waits for its turn in SendOwed.
func OwesReceipts(tx *store.Tx) bool { return len(metaOwed.Suffixes(tx)) > 0 }

// SendOwed queues the receipts of the accounts whose turn has come. It returns only store errors.
func (c *Inbox) SendOwed(context.Context) error {
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		for _, text := range metaOwed.Suffixes(tx) {
			id, _ := ident.ParseAccountID(text) // Get rejects the zero ID
			p, err := c.people.Get(tx, id)
			switch {
			case err != nil || !p.Approved || c.people.Blocked(tx, id):
				metaOwed.For(text).Drop(tx)
			case c.MayAnswer(tx, id):
				c.queueOwed(tx, fx, id)
			}
		}
		return tx.Err()
	})
}
