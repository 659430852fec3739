package outbox

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Between a restore of the cluster and the return of a lost generation, the nodes accept messages under the
// generation before it, which their readers may have erased. Readers cannot tell who wrote such a message, so
// its sender has to notice that the generation is older than the message.

// firstPoll is the shortest interval at which recipients' certificates are read after a restore.
const firstPoll = time.Minute

// storedAt returns when the cluster acknowledged u. It is an estimate if keep-days has changed since.
func (o *Outbox) storedAt(u store.Undelivered) unixms.Time {
	stored := u.Expires.Add(-time.Duration(o.life(u.Delivery)) * time.Second)
	return min(max(stored, u.SentAt), o.core.NowMS())
}

// ResendSince sends again the messages to peer that were stored after an instant and have no receipt.
func (o *Outbox) ResendSince(tx *store.Tx, fx *core.Effects, peer ident.PeerKey, since unixms.Time) {
	o.resendIf(tx, fx, peer, func(stored unixms.Time) bool { return stored > since })
}

// ResendAllSince is ResendSince for all accounts.
func (o *Outbox) ResendAllSince(tx *store.Tx, fx *core.Effects, since unixms.Time) {
	for _, peer := range undeliveredAccounts(tx) {
		o.ResendSince(tx, fx, peer, since)
	}
}

func (o *Outbox) resendIf(tx *store.Tx, fx *core.Effects, peer ident.PeerKey, lost func(stored unixms.Time) bool) {
	for _, u := range tx.UndeliveredTo(peer, unixms.Of(fx.Now)) {
		if lost(o.storedAt(u)) && tx.DropUndelivered(peer, u.Message) {
			o.requeue(tx, fx, u.Delivery)
			fx.Then(func() { o.Kick(peer) })
		}
	}
}

// RecipientChanged resends the messages that were encrypted to the generation before cert although it existed.
func (o *Outbox) RecipientChanged(tx *store.Tx, fx *core.Effects, cert *account.Cert) {
	peer := cert.Account.Key()
	o.resendIf(tx, fx, peer, func(stored unixms.Time) bool { return o.core.Undone(tx, cert.Created, stored) })
	if cert.Created < o.core.SuspectedAt(tx) { // the first query had the same fate
		o.queryReceipts(tx, fx, peer)
	}
}

// SenderChanged resends the direct messages that this device authenticated with the generation before a's
// although that existed. Recipients who knew of it show them as unverified.
func (o *Outbox) SenderChanged(tx *store.Tx, fx *core.Effects, a *account.Adoption) error {
	var cert *account.Cert
	o.core.Keys.Read(func(s *account.State) {
		if chain, ok := s.Chain(); ok {
			cert, _ = chain.Cert(a.G)
		}
	})
	if cert == nil {
		return nil
	}
	deadline := account.Deadline([]account.Event{cert.Event()})
	if cert.Kind == account.CertRecover && o.core.SuspectsRestore(tx) {
		// Recipients may have known of a generation that the cluster has lost for good.
		deadline = min(deadline, cmp.Or(o.core.RestoreTime(tx), deadline))
	}
	late := func(stored unixms.Time) bool { return stored > deadline || o.core.Undone(tx, cert.Created, stored) }
	for _, peer := range undeliveredAccounts(tx) {
		o.resendIf(tx, fx, peer, late)
	}
	return tx.Err()
}

func undeliveredAccounts(tx *store.Tx) []ident.PeerKey {
	return slices.DeleteFunc(tx.UndeliveredPeers(), func(p ident.PeerKey) bool { return p[0] != ident.AccountType })
}

// RecheckAll resends the messages that a restore has lost, and asks for the receipts that it may have lost.
func (o *Outbox) RecheckAll(tx *store.Tx, fx *core.Effects) {
	for _, peer := range tx.UndeliveredPeers() {
		o.QueueRecheck(tx, fx, peer)
	}
	for _, peer := range undeliveredAccounts(tx) {
		o.queryReceipts(tx, fx, peer)
	}
}

// queryReceipts asks an account which of the texts without a receipt have arrived.
func (o *Outbox) queryReceipts(tx *store.Tx, fx *core.Effects, peer ident.PeerKey) {
	var ids []ident.MessageID
	for _, u := range tx.UndeliveredTo(peer, unixms.Of(fx.Now)) {
		if u.Kind == store.DeliveryMessage {
			ids = append(ids, u.Message)
		}
	}
	o.query(tx, fx, peer, ids)
}

func (o *Outbox) query(tx *store.Tx, fx *core.Effects, peer ident.PeerKey, ids []ident.MessageID) {
	if err := o.convs.QueueReceipts(tx, ident.AccountID(peer), bodyv1.Receipt_KIND_QUERY, ids, unixms.Of(fx.Now)); err != nil {
		o.core.Log.Debug("receipts not queried", "error", err)
	}
	fx.Then(func() { o.Kick(peer) })
}

// recipientsToPoll returns the accounts whose lost generations would make messages unreadable. An account that is absent for
// longer than it has day keys gets no further messages.
func (o *Outbox) recipientsToPoll(tx *store.Tx) (peers []ident.PeerKey) {
	if !o.core.SuspectsRestore(tx) {
		return nil
	}
	last := o.core.SuspectedAt(tx).Add(time.Duration(account.RecordsAhead(o.core.KeepDays())) * core.Day)
	for _, peer := range undeliveredAccounts(tx) {
		if slices.ContainsFunc(tx.UndeliveredTo(peer, o.core.NowMS()),
			func(u store.Undelivered) bool { return o.storedAt(u) < last }) {
			peers = append(peers, peer)
		}
	}
	return peers
}

// PollRecipients reads the certificates of the recipients to poll. Most devices return soon after a restore, so the time until
// its repetition grows with the time since.
func (o *Outbox) PollRecipients(ctx context.Context) (failed error) {
	for _, peer := range core.Load(o.core, o.recipientsToPoll) {
		if err := o.people.Fetch(ctx, ident.AccountID(peer), 0); !core.IsGone(err) {
			failed = errors.Join(failed, err)
		}
	}
	if failed != nil {
		return failed
	}
	return jobs.Again(max(firstPoll, o.core.NowMS().Sub(core.Load(o.core, o.core.SuspectedAt))/4))
}
