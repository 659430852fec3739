package outbox

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A message is stranded if it has no receipt and its recipient has since recovered the account: the new device cannot
// decrypt it. That device may be a thief's, so only the user sends it again.
//
// It may have the message from a backup or a sibling, and a request gets no receipt. A stranded message therefore fails only
// once the recipient reports it as missing, or it expires.

// causeStranded is the stored cause of a stranded message that is missing, by which every device of the account recognizes it.
var causeStranded = conv.EncodeCause(fault.New(fault.Unavailable, "",
	reason.TextRecipientRestored+", which cannot read messages from before: resend it"))

// storeDelay is the time allowed between the signing of a recovery and its arrival at the nodes.
const storeDelay = 30 * time.Second

// RecipientReplaced deals with the texts that were waiting for an account's former devices.
func (o *Outbox) RecipientReplaced(tx *store.Tx, fx *core.Effects, id ident.AccountID, e account.Event) {
	defer fx.Kick(id) // also fails the messages that are queued for a deleted account
	if e.Kind == account.EventDeleted {
		waiting := tx.OwnInState(id.String(), store.StateStored, e.At.Add(-envelope.MaxLife))
		o.failAll(tx, fx, id, waiting, conv.EncodeCause(people.ErrDeleted("deliver message", id)))
		return
	}
	stranded := o.unconfirmedBefore(tx, id, e.At)
	for _, u := range tx.UndeliveredTo(id.Key(), unixms.Of(fx.Now)) {
		// A tracked message is sent again without the user, if its mailbox loses it.
		if slices.ContainsFunc(stranded, func(m store.Message) bool { return m.ID == u.Message }) {
			tx.DropUndelivered(u.Peer, u.Message)
			tx.PutReceiptQuery(store.ReceiptQuery{Message: u.Message, Peer: id, Due: u.Expires, Asked: true})
		}
	}
	if o.people.Blocked(tx, id) {
		return
	}
	o.queryAll(tx, fx, id, stranded)
	// A backup may bring back a message that was deleted meanwhile, and a deletion reveals nothing.
	o.convs.RepeatDeletionsTo(tx, id)
	o.convs.RepeatVotesTo(tx, id)
}

// RecipientAccepted deals with the messages to an account that has begun to send receipts.
func (o *Outbox) RecipientAccepted(tx *store.Tx, fx *core.Effects, peer ident.PeerKey) {
	o.QueueRecheck(tx, fx, peer)
	id := ident.AccountID(peer)
	o.queryAll(tx, fx, id, o.unconfirmed(tx, id))
}

// queryAll asks an account which of the messages it has.
func (o *Outbox) queryAll(tx *store.Tx, fx *core.Effects, id ident.AccountID, messages []store.Message) {
	var ids []ident.MessageID
	for _, m := range messages {
		ids = append(ids, m.ID)
	}
	o.query(tx, fx, id.Key(), ids)
}

func (o *Outbox) failAll(tx *store.Tx, fx *core.Effects, to ident.AccountID, messages []store.Message, cause string) {
	for _, m := range messages {
		tx.DropUndelivered(to.Key(), m.ID)
		tx.DropReceiptQuery(m.ID)
		m.State, m.Cause = store.StateFailed, cause
		o.convs.SaveState(tx, fx, &m)
	}
	if len(messages) > 0 {
		o.core.Doubt(tx, fx)
	}
}

// failMissing fails the stranded texts among those that their recipient reports as missing.
func (o *Outbox) failMissing(tx *store.Tx, fx *core.Effects, from ident.AccountID, ids []ident.MessageID) {
	missing := slices.DeleteFunc(o.unconfirmed(tx, from), func(m store.Message) bool { return !slices.Contains(ids, m.ID) })
	o.failAll(tx, fx, from, missing, causeStranded)
}

// unconfirmed returns the stranded texts to an account that have not failed.
func (o *Outbox) unconfirmed(tx *store.Tx, id ident.AccountID) []store.Message {
	if at := lastRecovery(tx, id); at != 0 {
		return o.unconfirmedBefore(tx, id, at)
	}
	return nil
}

func (o *Outbox) unconfirmedBefore(tx *store.Tx, id ident.AccountID, recovery unixms.Time) []store.Message {
	all := tx.OwnInState(id.String(), store.StateStored, o.core.NowMS().Add(-envelope.MaxLife))
	return slices.DeleteFunc(all, func(m store.Message) bool {
		// A sibling has sealed a later one for the new device, and RecipientChanged sends one again that a restore lost.
		return m.StoredAt > recovery.Add(storeDelay) || o.core.Undone(tx, recovery, m.StoredAt)
	})
}

// lastRecovery returns when an account was last recovered, or 0.
func lastRecovery(tx *store.Tx, id ident.AccountID) (at unixms.Time) {
	for _, e := range tx.PeerEvents(id) {
		if e.Kind == "recovered" {
			at = e.At
		}
	}
	return at
}

// Stranded returns the stranded texts to an account, oldest first.
func (o *Outbox) Stranded(tx *store.Tx, id ident.AccountID) []store.Message {
	missing := slices.DeleteFunc(tx.OwnInState(id.String(), store.StateFailed, o.core.NowMS().Add(-envelope.MaxLife)),
		func(m store.Message) bool { return m.Cause != causeStranded })
	all := append(missing, o.unconfirmed(tx, id)...)
	slices.SortStableFunc(all, func(a, b store.Message) int { return cmp.Compare(a.SentAt, b.SentAt) })
	return all
}

// GiveUpStranded fails the stranded texts to an account, so that they can be resent. It sends again the edits, reactions and
// invitations that the account's former devices did not get.
func (o *Outbox) GiveUpStranded(tx *store.Tx, fx *core.Effects, id ident.AccountID) {
	o.failAll(tx, fx, id, o.unconfirmed(tx, id), causeStranded)
	if at := lastRecovery(tx, id); at != 0 {
		o.resendIf(tx, fx, id.Key(), func(stored unixms.Time) bool { return stored <= at.Add(storeDelay) })
	}
}
