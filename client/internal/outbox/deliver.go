package outbox

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// deliver makes one attempt at a delivery and records the outcome.
func (o *Outbox) deliver(ctx context.Context, delivery store.Delivery) error {
	ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
	defer stop()
	d, ok := o.Hooks.Deliveries[delivery.Kind]
	if !ok {
		return o.markFailed(delivery, fault.New(fault.Invalid, "deliver", "unknown delivery kind %d",
			delivery.Kind))
	}
	finish := o.prepare(ctx, delivery)
	ok, err := o.checkSendable(ctx, delivery)
	finish(ok)
	if !ok {
		return err
	}
	var a attempt
	a.path, err = d.Try(a.record(ctx), delivery)
	if a.by != (ident.NodeID{}) && err != nil && !errors.Is(err, fault.Unavailable) {
		a.path, err = o.retryAtOtherReplica(ctx, d, delivery, &a, err)
	}
	switch {
	case err == nil:
		return o.markAllStored(a, delivery)
	case errors.Is(err, fault.NotFound) && o.awaitsRestore(ctx, delivery.Peer):
		return o.markDelayed(delivery, fault.Wrap(fault.Unavailable, "send message "+delivery.Message.Short(), errAbsent))
	case d.refused(err):
		// The attempt may have found that the peer is contested, which is not a permanent failure.
		if ok, perr := o.checkSendable(ctx, delivery); perr != nil || !ok {
			return perr
		}
		return o.markFailed(delivery, err)
	}
	return o.markDelayed(delivery, err)
}

// awaitsRestore reports whether peer is a known account whose missing mailbox a restore or a continued cluster explains.
func (o *Outbox) awaitsRestore(ctx context.Context, peer ident.PeerKey) bool {
	p, err := o.people.Lookup(ident.AccountID(peer))
	if err != nil {
		return false
	}
	if p.Certs == nil { // a recovered device knows its contacts only from the documents
		added := core.Load(o.core, func(tx *store.Tx) unixms.Time {
			return o.core.Millis(tx, devicesync.ContactAddedAt, string(peer[:]))
		})
		return added != 0 && added < o.core.ContinuedAt()
	}
	return o.core.CheckRestore(ctx) != nil || o.core.RecentlyRestored() || o.core.ContinuedAt() != 0
}

// refused reports whether err is a permanent failure.
func (d Deliverer) refused(err error) bool {
	return errors.Is(err, fault.Invalid) || errors.Is(err, fault.NotFound) ||
		d.DeniedForGood && errors.Is(err, fault.Denied)
}

// retryAtOtherReplica repeats at another replica a delivery that the storage node a.by refused: one node's refusal
// is not final.
func (o *Outbox) retryAtOtherReplica(ctx context.Context, d Deliverer, delivery store.Delivery, a *attempt,
	refusal error) (path ident.Path, err error) {
	mailbox, err := o.core.MailboxOf(delivery.Peer)
	if err != nil {
		return path, refusal
	}
	first := a.by
	o.core.Net.Elsewhere(mailbox, first)
	path, err = d.Try(a.record(ctx), delivery)
	if dir := o.core.Net.Directory(); d.refused(err) && a.by == first && dir != nil {
		if swarm, _ := dir.SwarmOf(mailbox); len(swarm.Replicas) > 1 {
			return path, fault.New(fault.Unavailable, "send message "+delivery.Message.Short(),
				"one node refuses the message (%v), and no other answers", err)
		}
	}
	return path, err
}

// DeliverInbox stores a message in the recipient's inbox. If the mailbox has a newer certificate than the one
// the message was sealed for, it is sealed again under the same message ID.
func (o *Outbox) DeliverInbox(ctx context.Context, delivery store.Delivery) (path ident.Path, err error) {
	minSeq := envelope.Seq(0)
	if core.SealExpired(delivery, o.core.Net.Now()) || o.senderSuperseded(delivery) {
		delivery.Sealed = nil
	}
	for range 4 {
		if delivery.Sealed == nil {
			if err := o.sealMail(ctx, &delivery, minSeq); err != nil {
				return path, err
			}
		}
		p, err := o.people.Lookup(ident.AccountID(delivery.Peer))
		if err != nil {
			return path, err
		}
		path, err = o.core.Mail(ctx, core.PurposeSend, p.Mailbox(), p.AccessKey(), o.mailOf(ctx, &p, delivery))
		var f *fault.Error
		if !errors.As(err, &f) || f.Kind != fault.Stale {
			return path, err
		}
		delivery.Sealed, minSeq = nil, envelope.Seq(f.Head)
		if err := o.people.Fetch(ctx, ident.AccountID(delivery.Peer), minSeq); err != nil {
			return path, err
		}
	}
	return path, fault.New(fault.Unavailable, "send message "+delivery.Message.Short(),
		"the recipient's keys keep changing")
}

// senderSuperseded reports whether a delivery is mail that an earlier generation of this account authenticates. Its
// recipient could not tell it from a removed device's. The renewal of the fencing token has adopted any new generation.
func (o *Outbox) senderSuperseded(delivery store.Delivery) bool {
	_, g, _ := o.core.Keys.Summary()
	return o.Hooks.Deliveries[delivery.Kind].Namespace == envelope.Inbox && delivery.SenderG != g
}

// mailOf returns the operation that stores a sealed delivery in the recipient's inbox, and records its TTL in the
// attempt of ctx.
func (o *Outbox) mailOf(ctx context.Context, p *people.Person, delivery store.Delivery) envelope.Store {
	life := o.life(delivery)
	if a, ok := ctx.Value(attemptKey{}).(*attempt); ok {
		a.lives[delivery.ID] = life
	}
	put := envelope.Store{Namespace: envelope.Inbox, TTL: life, IfCerts: (*envelope.Seq)(&delivery.Certs), Body: delivery.Sealed}
	o.people.MarkForPush(&put, p, delivery.Body)
	return put
}

// sealMail seals a delivery with the recipient's newest day key, fetching it if necessary, and saves the bytes
// for retries. Without a valid day key the delivery is unchanged.
func (o *Outbox) sealMail(ctx context.Context, delivery *store.Delivery, minSeq envelope.Seq) error {
	for fetched := false; ; fetched = true {
		now := o.core.Net.Now()
		p, err := o.people.Lookup(ident.AccountID(delivery.Peer))
		if err != nil {
			return err
		}
		if fetched || p.Sealable(now) {
			done, err := o.trySeal(delivery, now)
			if done || err != nil || fetched {
				return err
			}
		}
		if err := o.people.Fetch(ctx, ident.AccountID(delivery.Peer), minSeq); err != nil {
			return err
		}
	}
}

// trySeal seals a delivery with the cached keys and saves the bytes. done reports whether it succeeded.
func (o *Outbox) trySeal(delivery *store.Delivery, now time.Time) (done bool, err error) {
	err = o.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		p, err := o.people.Get(tx, ident.AccountID(delivery.Peer))
		if err != nil {
			return err
		}
		if o.people.Contested(tx, &p.Peer) {
			return people.ErrContested(ident.AccountID(delivery.Peer))
		}
		if p.Certs == nil || p.DayKey == nil {
			return errNoDayKey(ident.AccountID(delivery.Peer))
		}
		if body := tx.DeliveryBody(delivery.ID); body != nil {
			delivery.Body = body // the body can change until it is sealed
		}
		if err := o.people.SealFor(tx, &p, delivery, now); err != nil {
			if errors.Is(err, fault.Stale) {
				return errNoDayKey(ident.AccountID(delivery.Peer))
			}
			return err
		}
		tx.SealMail(delivery)
		o.people.Save(tx, p)
		return nil
	})
	return err == nil, err
}

func errNoDayKey(peer ident.AccountID) error {
	return &fault.Error{Kind: fault.Unavailable, Op: "send to " + core.Short(peer), Detail: "the account has no valid day key",
		Cause: errKeyless}
}

// DeliverOwn stores a copy or an announcement in the account's own mailbox.
func (o *Outbox) DeliverOwn(ctx context.Context, delivery store.Delivery) (path ident.Path, err error) {
	if core.SealExpired(delivery, o.core.Net.Now()) {
		delivery.Sealed = nil
	}
	for range 4 {
		if delivery.Sealed == nil {
			if err := o.sealOwn(&delivery); err != nil {
				return path, err
			}
		}
		put := envelope.Store{Namespace: envelope.Sync, TTL: o.life(delivery), Body: delivery.Sealed}
		path, err = o.storeCopies(ctx, put)
		if !errors.Is(err, fault.Stale) && !errors.Is(err, fault.Denied) {
			return path, err
		}
		// The account has a new generation, and its other devices may be unable to open envelopes sealed under
		// this one.
		if err := o.core.CatchUpOwn(ctx, core.HeadOf(err)); err != nil {
			return path, err
		}
		delivery.Sealed = nil
	}
	return path, err
}

// storeCopies stores copies in the account's own mailbox, and records it if older ones gave way.
func (o *Outbox) storeCopies(ctx context.Context, puts ...envelope.Op) (ident.Path, error) {
	resp, path, err := o.core.OwnRequest(ctx, &envelope.Request{Ops: puts})
	if err != nil || !slices.ContainsFunc(resp.Results, func(r envelope.Result) bool { return r.More }) {
		return path, err
	}
	return path, o.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		o.core.NoteDropped(tx, fx)
		return tx.Err()
	})
}

// life returns the TTL of a delivery's envelope, in seconds.
func (o *Outbox) life(delivery store.Delivery) uint32 {
	switch delivery.Kind {
	case store.DeliveryMessage, store.DeliveryReceipt:
		return content.Life(delivery.Body, o.core.KeepTTL())
	case store.DeliveryQueued:
		return queuedTTL
	case store.DeliverySummary:
		return o.core.KeepTTL()
	case store.DeliveryCopy:
		if sent, err := account.DecodeSentCopy(delivery.Body); err == nil {
			return content.Life(sent.Body, o.core.LongTTL())
		}
	}
	return o.core.LongTTL()
}

var copyKinds = map[store.DeliveryKind]account.CopyKind{store.DeliveryCopy: account.CopySent,
	store.DeliveryDraft: account.CopyDraft, store.DeliveryGroupCopy: account.CopyGroup,
	store.DeliveryJournal: account.CopyJournal, store.DeliveryCall: account.CopyCall,
	store.DeliverySummary: account.CopySummary, store.DeliveryQueued: account.CopyQueued}

// sealOwn seals a delivery for the account's own devices and saves the bytes for retries.
func (o *Outbox) sealOwn(delivery *store.Delivery) error {
	now := o.core.Net.Now()
	var err error
	switch delivery.Kind {
	case store.DeliveryFetched:
		o.core.Keys.Read(func(s *account.State) {
			delivery.Sealed, err = s.SealFetched(rand.Reader,
				delivery.SentAt, now)
		})
	case store.DeliveryAnnounce:
		err = o.core.Keys.Change(func(s *account.State) (err error) {
			delivery.Sealed, err = s.Announcement(rand.Reader, now)
			return err
		})
	default:
		o.core.Keys.Read(func(s *account.State) {
			delivery.Sealed, err = s.SealCopy(rand.Reader, copyKinds[delivery.Kind], delivery.Body, now)
		})
	}
	if err != nil {
		return err
	}
	return o.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		tx.SealDelivery(delivery.ID, delivery.Sealed, 0)
		return nil
	})
}
