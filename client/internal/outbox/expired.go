package outbox

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A text that expires without a receipt has failed. But receipts expire too, so a device that was away for that long
// first asks the recipient whether the text arrived. If the recipient is away as well, or is blocked, the text counts
// as failed until they can be asked and answer.
const (
	answerWithin = 2 * time.Minute // before a query counts as unanswered
	// The checks whether an absent recipient has returned get rarer with the time since this device returned.
	firstCheck, rarestCheck = time.Minute, time.Hour
)

// FailExpired marks the texts as failed that expired without a receipt, so that the user can resend them.
func (o *Outbox) FailExpired(ctx context.Context) error {
	now := o.core.NowMS()
	if err := o.in.Sync(ctx); err != nil { // receipts may be waiting
		return err
	}
	var queries []store.ReceiptQuery
	present := map[ident.AccountID]bool{}
	if err := o.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		o.failOrQuery(tx, fx, now)
		queries = tx.DueReceiptQueries(now)
		for _, q := range queries {
			if o.people.Blocked(tx, q.Peer) {
				present[q.Peer] = false
			}
		}
		return tx.Err()
	}); err != nil || len(queries) == 0 {
		return err
	}
	for _, q := range queries {
		if _, checked := present[q.Peer]; !checked && !q.Asked {
			present[q.Peer] = o.hasDayKey(ctx, q.Peer)
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return o.core.Update(func(tx *store.Tx, fx *core.Effects) error { return o.ask(tx, fx, now, present) })
}

// ExpiryDue returns when FailExpired has work, if that is within the next hour.
func (o *Outbox) ExpiryDue(tx *store.Tx) (unixms.Time, bool) {
	now := o.core.NowMS()
	if len(tx.ExpiredUndelivered(now)) > 0 {
		return 0, true
	}
	queries := tx.DueReceiptQueries(now.Add(time.Hour))
	if len(queries) == 0 {
		return 0, false
	}
	return slices.MinFunc(queries, func(a, b store.ReceiptQuery) int { return cmp.Compare(a.Due, b.Due) }).Due, true
}

// failOrQuery stops tracking the expired messages. It fails them, or schedules a query if a receipt may have expired.
func (o *Outbox) failOrQuery(tx *store.Tx, fx *core.Effects, now unixms.Time) {
	var failed []ident.MessageID
	for _, u := range tx.ExpiredUndelivered(now) {
		tx.DropUndelivered(u.Peer, u.Message)
		if u.Kind != store.DeliveryMessage {
			continue
		}
		if u.SentAt < inbox.MetaReturnedAt.Get(tx) {
			tx.PutReceiptQuery(store.ReceiptQuery{Message: u.Message, Peer: ident.AccountID(u.Peer), Due: now})
		} else {
			failed = append(failed, u.Message)
		}
	}
	o.failUndelivered(tx, fx, failed, causeExpired)
}

// hasDayKey reports whether an account can be written to: one of its devices was online within keep-days.
func (o *Outbox) hasDayKey(ctx context.Context, id ident.AccountID) bool {
	if o.people.Fetch(ctx, id, 0) != nil {
		return false
	}
	p, err := o.people.Lookup(id)
	return err == nil && p.Sealable(o.core.Net.Now())
}

// ask queues the due queries for the recipients that are present, and fails the messages of the others.
func (o *Outbox) ask(tx *store.Tx, fx *core.Effects, now unixms.Time, present map[ident.AccountID]bool) error {
	var failed []ident.MessageID
	ask := map[ident.AccountID][]ident.MessageID{}
	for _, q := range tx.DueReceiptQueries(now) {
		m, ok := tx.MessageOf(o.core.Me, q.Message)
		switch {
		case !ok || m.Deleted || m.State != store.StateStored && m.State != store.StateFailed:
			tx.DropReceiptQuery(q.Message)
		case q.Asked || now.Sub(m.SentAt) > o.core.SeenFor():
			tx.DropReceiptQuery(q.Message)
			failed = append(failed, q.Message)
		case present[q.Peer]:
			ask[q.Peer] = append(ask[q.Peer], q.Message)
			q.Asked, q.Due = true, now.Add(answerWithin)
			tx.PutReceiptQuery(q)
		default:
			failed = append(failed, q.Message)
			returned := inbox.MetaReturnedAt.Get(tx)
			q.Due = now.Add(min(max(now.Sub(returned), firstCheck), rarestCheck))
			tx.PutReceiptQuery(q)
		}
	}
	o.failUndelivered(tx, fx, failed, causeUnconfirmed)
	for peer, ids := range ask {
		if err := o.convs.QueueReceipts(tx, peer, bodyv1.Receipt_KIND_QUERY, ids, now); err != nil {
			return err
		}
		fx.Kick(peer)
	}
	return tx.Err()
}

// ApplyMissing fails the stranded and the expired messages that their recipient reports as missing.
func (o *Outbox) ApplyMissing(tx *store.Tx, fx *core.Effects, from ident.AccountID, ids []ident.MessageID) {
	o.failMissing(tx, fx, from, ids)
	now := unixms.Of(fx.Now)
	waiting := map[ident.MessageID]bool{}
	for _, u := range tx.UndeliveredTo(from.Key(), now) {
		waiting[u.Message] = true
	}
	var failed []ident.MessageID
	for _, id := range ids {
		// The answer may be late, and the message resent since.
		if m, ok := tx.MessageOf(o.core.Me, id); ok && m.Conversation == from.String() && !waiting[id] &&
			now.Sub(m.SentAt) >= content.ShortestTTL*time.Second {
			tx.DropReceiptQuery(id)
			failed = append(failed, id)
		}
	}
	o.failUndelivered(tx, fx, failed, causeExpired)
}

// Why an expired message has failed.
const (
	causeExpired     = reason.TextMessageExpired + ": resend it"
	causeUnconfirmed = reason.TextMessageUnconfirmed + ", and the recipient has not confirmed " +
		"it: it may have arrived, and resending it shows no duplicate"
)

// failUndelivered marks those of the messages as failed that are stored, and notifies the user.
func (o *Outbox) failUndelivered(tx *store.Tx, fx *core.Effects, ids []ident.MessageID, why string) {
	failed := map[ident.AccountID]int{}
	for _, id := range ids {
		m, ok := tx.MessageOf(o.core.Me, id)
		peer, err := ident.ParseAccountID(m.Conversation)
		if !ok || err != nil || m.Deleted || m.State != store.StateStored {
			continue
		}
		m.State = store.StateFailed
		m.Cause = conv.EncodeCause(fault.New(fault.Unavailable, "deliver message "+m.ID.Short(), "%s", why))
		o.convs.SaveState(tx, fx, &m)
		o.core.Doubt(tx, fx)
		failed[peer]++
	}
	for peer, n := range failed {
		name := o.people.Direct(tx, peer).Spoken(peer)
		fx.Emit(core.Event{Kind: core.EventNotice, Contact: &peer, Text: expiredNotice(n, name),
			Reason: reason.Of(reason.Unconfirmed, "name", name)})
	}
}

func expiredNotice(n int, name string) string {
	if n == 1 {
		return "a message to " + name + " expired without a receipt: it is marked as failed, and you can resend it"
	}
	return fmt.Sprintf("%d messages to %s expired without a receipt: "+
		"they are marked as failed, and you can resend them", n, name)
}
