package push

import (
	"context"
	"encoding/hex"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/stall"
)

// Keys change every week, and a closed app cannot follow, so a registration outlasts the key that stored it. A sweep
// deletes those of removed devices from the account's mailbox, or those of former members from a group's.

// sweepBatch is the number of hashes that fit a request.
const sweepBatch = 2048

func sweepReasons(peer ident.PeerKey) store.NumberKey {
	return metaSweep.For(hex.EncodeToString(peer[:]))
}

// ScheduleSweep counts the reasons for a sweep, so that one which comes during a sweep is not lost.
func (r *Registrar) ScheduleSweep(tx *store.Tx, peer ident.PeerKey) {
	if r.core.Pushes() {
		sweepReasons(peer).Add(tx, 1)
	}
}

func dueSweeps(tx *store.Tx) (peers []ident.PeerKey) {
	for _, name := range metaSweep.Suffixes(tx) {
		if b, _ := hex.DecodeString(name); len(b) == len(ident.PeerKey{}) {
			peers = append(peers, ident.PeerKey(b))
		}
	}
	return peers
}

func (r *Registrar) sweep(ctx context.Context, peer ident.PeerKey) (err error) {
	reasons, own := core.Load(r.core, sweepReasons(peer).Get), peer == r.core.Me.Key()
	if own {
		err = r.sweepOwn(ctx)
	} else {
		err = r.asMember(ctx, ident.GroupID(peer), func(m groupchat.Membership) error { return r.sweepGroup(ctx, m) })
	}
	if err != nil && (own || fault.KindOf(err) != fault.Denied && fault.KindOf(err) != fault.NotFound) {
		return err
	}
	return r.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		if own {
			outdate(tx, func(p place) bool { return p.peer == peer })
		}
		if sweepReasons(peer).Get(tx) == reasons {
			sweepReasons(peer).Drop(tx)
		}
		return tx.Err()
	})
}

// sweepOwn deletes all registrations, because a removed device could write under any key. It names them, so that a request that
// arrives late spares those that are stored again.
func (r *Registrar) sweepOwn(ctx context.Context) error {
	var hashes []envelope.Hash
	stored := envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Push}}
	for more := true; more && len(hashes) < sweepBatch; {
		page, err := r.readOwnThroughLeader(ctx, stored)
		if err != nil {
			return err
		}
		for _, e := range page.Envelopes {
			hashes = append(hashes, envelope.HashOf(r.core.Mailbox, e.Namespace, e.Key, e.Body))
		}
		stored.After = page.Seq
		more = page.More && len(page.Envelopes) > 0
	}
	if len(hashes) == 0 {
		return nil
	}
	_, _, err := r.request(ctx, r.core.Me.Key(), envelope.Delete{Namespace: envelope.Push, Hashes: hashes})
	return err
}

// readOwnThroughLeader reads a page that no lagging replica can have shortened. The deletion deletes nothing.
func (r *Registrar) readOwnThroughLeader(ctx context.Context, read envelope.Retrieve) (page envelope.Result, err error) {
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	err = r.core.WithNewest(ctx, func() error {
		resp, _, err := r.core.OwnRequest(ctx, &envelope.Request{Ops: []envelope.Op{envelope.DeleteBefore{Namespace: envelope.Push}, read}})
		if err == nil {
			page = resp.Results[1]
		}
		return err
	})
	return page, err
}

func (r *Registrar) sweepGroup(ctx context.Context, m groupchat.Membership) error {
	if m.Admin.IsZero() {
		return nil
	}
	group := m.Group.Key()
	mailbox, err := r.core.MailboxOf(group)
	if err != nil {
		return err
	}
	owners := map[[pushwire.OwnerSize]byte]bool{}
	err = r.core.View(func(tx *store.Tx) error {
		for _, id := range r.groups.Members(tx, m.Group) {
			owners[pushwire.Owner(group, id)] = true
		}
		return tx.Err()
	})
	if err != nil || len(owners) == 0 {
		return err
	}
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	var former []envelope.Hash
	all := core.Range{Purpose: core.PurposeInbox, Mailbox: mailbox, Key: m.Admin.Signing(),
		Namespaces: []envelope.Namespace{envelope.GroupPush}}
	_, err = r.core.Read(ctx, all, func(page []envelope.Envelope) error {
		for _, e := range page {
			// Later ones may be of members that this device does not know yet.
			if e.Seq <= m.Cursor && !owners[[pushwire.OwnerSize]byte(e.Key[:])] {
				former = append(former, envelope.HashOf(mailbox, e.Namespace, e.Key, e.Body))
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for hashes := range slices.Chunk(former, sweepBatch) {
		if _, err := r.toGroup(ctx, group, m.Admin, envelope.Delete{Namespace: envelope.GroupPush, Hashes: hashes}); err != nil {
			return err
		}
	}
	return nil
}
