package push

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/stall"
)

const (
	requestTimeout = 20 * time.Second
	// parallel bounds the requests in flight. Each group needs a circuit of its own.
	parallel      = 4
	withdrawalTTL = 10 // seconds; the least that nodes take
)

// round brings the mailboxes of the peers that match up to date. It sends nothing if they are.
func (r *Registrar) round(ctx context.Context, match func(ident.PeerKey) bool) error {
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if r.core.Keys.CheckActive("") != nil {
		return nil
	}
	if !core.Load(r.core, func(tx *store.Tx) bool { return r.hasWork(tx, match) }) {
		return nil
	}
	var p *plan
	replan := func(tx *store.Tx) error {
		p = r.plan(tx, match)
		return tx.Err()
	}
	// Another device may have changed the documents, and stored newer registrations.
	if err := r.syncOwn(ctx); err != nil {
		return err
	}
	err := r.core.Update(func(tx *store.Tx, _ *core.Effects) error { return errors.Join(r.editDocuments(tx), replan(tx)) })
	if err != nil {
		return err
	}
	var failed error
	if len(p.sweeps) > 0 {
		for _, peer := range p.sweeps {
			failed = errors.Join(failed, r.sweep(ctx, peer))
		}
		if err := r.core.View(replan); err != nil {
			return err
		}
	}
	var requests errgroup.Group
	requests.SetLimit(parallel)
	for at, w := range p.writes {
		requests.Go(func() error { return r.store(ctx, at, w, p.nodes) })
	}
	for at, rec := range p.obsolete {
		requests.Go(func() error { return r.forget(ctx, at, rec) })
	}
	return errors.Join(failed, requests.Wait())
}

func (r *Registrar) hasWork(tx *store.Tx, match func(ident.PeerKey) bool) bool {
	return !r.plan(tx, match).empty() || len(r.documentEdits(tx)) > 0
}

func (r *Registrar) entry(at place) [envelope.KeySize]byte {
	return pushwire.Entry(at.peer, r.core.Me, at.device)
}

func (r *Registrar) namespaceOf(peer ident.PeerKey) envelope.Namespace {
	if peer == r.core.Me.Key() {
		return envelope.Push
	}
	return envelope.GroupPush
}

// store stores w in a place, and records it.
func (r *Registrar) store(ctx context.Context, at place, w write, nodes []*directory.Node) error {
	mailbox, err := r.core.MailboxOf(at.peer)
	if err != nil {
		return err
	}
	now := r.core.NowMS()
	put := envelope.Store{Namespace: r.namespaceOf(at.peer), Key: r.entry(at)}
	if w.registration == nil {
		var random [16]byte
		rand.Read(random[:])
		put.TTL, put.Body = withdrawalTTL, pushwire.Withdrawal(random)
	} else {
		put.TTL = uint32(r.life() / time.Second)
		put.Body, err = w.registration.Seal(rand.Reader, pushwire.ScopeOf(mailbox, put.Key), now.Add(r.life()), nodes)
		if err != nil {
			return err
		}
	}
	rec := record{digest: w.digest, at: now, hash: envelope.HashOf(mailbox, put.Namespace, put.Key, put.Body)}
	if _, rec.read, err = r.request(ctx, at.peer, put); err != nil {
		return err
	}
	if rec.withdrawn() {
		rec.read = private.Key{}
	}
	return r.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		rec.save(tx, at)
		return tx.Err()
	})
}

// forget drops a record, and first deletes its registration from a group of which the account is no longer a member.
// The group's admins do that too, unless their clients are too old.
func (r *Registrar) forget(ctx context.Context, at place, rec record) error {
	if !rec.read.IsZero() {
		_, err := r.toGroup(ctx, at.peer, rec.read,
			envelope.Delete{Namespace: envelope.GroupPush, Hashes: []envelope.Hash{rec.hash}})
		if errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
			return err
		}
	}
	return r.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		at.key().Drop(tx)
		return tx.Err()
	})
}

// request sends op to the mailbox of the account or of a group. For a group it also returns the key that it has used.
func (r *Registrar) request(ctx context.Context, peer ident.PeerKey, op envelope.Op) (res envelope.Result,
	read private.Key, err error) {
	if peer != r.core.Me.Key() {
		err = r.asMember(ctx, ident.GroupID(peer), func(m groupchat.Membership) (err error) {
			read = m.Read
			res, err = r.toGroup(ctx, peer, m.Read, op)
			return err
		})
		return res, read, err
	}
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	err = r.core.WithNewest(ctx, func() error {
		resp, _, err := r.core.OwnRequest(ctx, &envelope.Request{Ops: []envelope.Op{op}})
		if err == nil {
			res = resp.Results[0]
		}
		return err
	})
	return res, read, err
}

// asMember calls do, and once more after catching up if its keys were superseded.
func (r *Registrar) asMember(ctx context.Context, id ident.GroupID, do func(groupchat.Membership) error) error {
	for retried := false; ; retried = true {
		var m groupchat.Membership
		ok := false
		err := r.core.View(func(tx *store.Tx) error {
			m, ok = r.groups.Membership(tx, id)
			return tx.Err()
		})
		if err != nil {
			return err
		}
		if !ok {
			return fault.New(fault.Denied, "register in group "+id.Short(), "this device does not have its keys")
		}
		if err := do(m); retried || !core.Superseded(err) {
			return err
		}
		within, stop := stall.WithTimeout(ctx, requestTimeout)
		err = r.groups.CatchUp(within, id)
		stop()
		if err != nil {
			return err
		}
	}
}

// toGroup sends op over the circuit of the group's subscription.
func (r *Registrar) toGroup(ctx context.Context, group ident.PeerKey, key private.Key,
	op envelope.Op) (envelope.Result, error) {
	mailbox, err := r.core.MailboxOf(group)
	if err != nil {
		return envelope.Result{}, err
	}
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	resp, _, err := r.core.Request(ctx, core.PurposeInbox, &envelope.Request{Mailbox: mailbox, Ops: []envelope.Op{op}},
		key.Signing())
	if err != nil {
		return envelope.Result{}, err
	}
	return resp.Results[0], nil
}
