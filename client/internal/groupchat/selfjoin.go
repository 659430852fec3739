package groupchat

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// An invitee, or anyone with a link to a public group, joins without an admin. The invitation decrypts a slot
// with the generation's keys, with which its holder commits its own admission. A pending self-join is stored
// like any other join, with keys but no request; after a crash, those keys find a commit that already
// succeeded. If a self-join is impossible, the account falls back to a join request.

// selfJoining reports whether a self-join is in progress.
func (g *group) selfJoining() bool {
	return Status(g.Status) == Waiting && g.Keys != nil && g.Request == nil
}

// cancelsJoin reports whether the account declined during a join. If it is admitted anyway, it must leave.
func (g *group) cancelsJoin() bool {
	return g.Status == Declined && g.Keys != nil && g.Invitation != nil
}

// asksAt reports whether a self-join with in fell back to a request that is still pending. A new attempt may
// succeed.
func (g *group) asksAt(in *groups.Invitation) bool {
	if !in.Door || Status(g.Status) != Waiting || g.Request == nil {
		return false
	}
	return g.by(in)
}

// by reports whether in is the group's stored invitation.
func (g *group) by(in *groups.Invitation) bool {
	of, err := groups.DecodeInvitation(g.Invitation)
	return err == nil && of.Serial == in.Serial
}

// selfJoin is the state shared by all attempts to join with one invitation.
type selfJoin struct {
	serial uint64
	log    []envelope.Envelope
	head   envelope.Seq // a sequence number that the log is known to reach
	denied int          // attempts that were denied
	shared groups.Shared
}

// joinAttempt is one attempt at a self-join.
type joinAttempt struct {
	*selfJoin
	canceled   bool // only check whether an earlier attempt was committed
	in         *groups.Invitation
	ticket     *groups.Ticket
	credential []byte
	invited    []byte // the slot that came with the invitation; nil: it was not fetched
}

// newJoinAttempt starts an attempt with the current log. It returns nil if no self-join is pending.
func (w *worker) newJoinAttempt(ctx context.Context) (k *joinAttempt, err error) {
	err = w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || !g.selfJoining() && !g.cancelsJoin() || g.withdraws() {
			return orNoGroup(err)
		}
		in, err := groups.DecodeInvitation(g.Invitation)
		if err != nil {
			return err
		}
		keys, err := groups.UnmarshalKeys(g.Keys)
		if err != nil {
			return err
		}
		k = &joinAttempt{canceled: g.cancelsJoin(), in: in, ticket: in.DoorTicket(w.c.core.Me, keys)}
		k.credential, err = w.c.groupCredential(w.id, keys.SignPublic()) // of the account's newest generation
		return err
	})
	if err != nil {
		return nil, core.WrapStoreError(err)
	}
	if k == nil {
		w.selfJoin = nil
		return nil, nil
	}
	if w.selfJoin == nil || w.selfJoin.serial != k.in.Serial {
		w.selfJoin = &selfJoin{serial: k.in.Serial}
	}
	k.selfJoin = w.selfJoin
	var beside sync.WaitGroup
	defer beside.Wait()
	if at, ok := k.ticket.InvitedSlot(); ok && k.in.Bound && k.log == nil {
		// Prefetch the invitation's slot, which is usually still the newest. On failure nextJoinSlot retries.
		slot, key := &k.invited, seedKey{k.in.ReadKey()}
		beside.Go(func() { *slot, _ = w.fetchSlot(ctx, key, at) })
	}
	return k, w.readJoinLog(ctx, k)
}

// readJoinLog fetches the commits added since the last attempt.
func (w *worker) readJoinLog(ctx context.Context, k *joinAttempt) error {
	after := envelope.Seq(0)
	if n := len(k.log); n > 0 {
		after = k.log[n-1].Seq
	}
	more, err := w.fetchLog(ctx, seedKey{k.in.ReadKey()}, after, k.head)
	if err != nil {
		k.head = 0
		if errors.Is(err, fault.Corrupt) {
			w.c.core.Net.Elsewhere(w.mailbox)
			return w.warn(err.Error())
		}
		return err
	}
	if k.canceled || k.denied > 0 { // a lagging replica must not hide a commit
		if n := len(more); n > 0 {
			after = more[n-1].Seq
		}
		res, err := w.readLinearizable(ctx, subscription{key: k.in.ReadKey(), cursor: after},
			memberNamespaces[:1], 0)
		if err != nil {
			return err
		}
		more = append(more, res.Envelopes...)
	}
	if k.log = append(k.log, more...); uint64(len(k.log)) < k.in.HeadIndex {
		w.selfJoin = nil // discard the log, which a node may have fabricated
		w.c.core.Net.Elsewhere(w.mailbox)
		return fault.New(fault.Unavailable, "join group", "the node has %d commits, want at least %d",
			len(k.log), k.in.HeadIndex)
	}
	return nil
}

// joinSlot is a possible location of a self-join invitation's slot.
type joinSlot struct {
	at         groups.Locator
	generation ident.GroupGeneration
}

// slots returns the possible locations of the invitation's slots, newest first.
func (k *joinAttempt) slots() (out []joinSlot) {
	for _, e := range slices.Backward(k.log) {
		at, ok := k.ticket.Locator(e.Body)
		if !ok || slices.ContainsFunc(out, func(s joinSlot) bool { return s.at == at }) {
			continue
		}
		if c, err := envelope.DecodeCommit(e.Body); err == nil {
			out = append(out, joinSlot{at, c.Generation})
		}
	}
	return out
}

// nextJoinSlot pops locations off from until it finds a slot that the nodes have. It returns nil if none
// does.
func (w *worker) nextJoinSlot(ctx context.Context, k *joinAttempt,
	from *[]joinSlot) (slot []byte, generation ident.GroupGeneration, err error) {
	for slot == nil && err == nil && len(*from) > 0 {
		generation = (*from)[0].generation
		if at, _ := k.ticket.InvitedSlot(); at == (*from)[0].at && k.invited != nil {
			slot = k.invited
		} else {
			slot, err = w.fetchSlot(ctx, seedKey{k.in.ReadKey()}, (*from)[0].at)
		}
		*from = (*from)[1:]
	}
	return slot, generation, err
}

// trySelfJoin makes one attempt to join. After a nil result the caller must check what remains to be done.
func (w *worker) trySelfJoin(ctx context.Context) error {
	k, err := w.newJoinAttempt(ctx)
	switch {
	case k != nil && (errors.Is(err, fault.NotFound) || errors.Is(err, fault.Denied)):
		return w.joinLogMissing(ctx, k, err)
	case err != nil || k == nil:
		return err
	}
	left := k.slots()
	slot, generation, err := w.nextJoinSlot(ctx, k, &left)
	if err != nil {
		return err
	}
	var why error = fault.New(fault.Unavailable, "join group",
		"the invitation does not open the newest keys of the group")
	last := k.log[len(k.log)-1]
	waits := false
	w.c.core.View(func(tx *store.Tx) error {
		waits = w.c.awaitsReplay(tx, last.StoredAt)
		return nil
	})
	newest, err := envelope.DecodeCommit(last.Body)
	if slot != nil && !k.canceled && err == nil && newest.Generation == generation {
		var p *groups.Proposal
		var write private.Key
		p, write, why = k.shared.Join(cryptoRand, w.c.core.Net.Now(), w.c.core.Cluster.ID, k.ticket, k.in,
			k.credential, bodies(k.log), slot)
		if why == nil && !waits { // otherwise the join could take the place of a lost commit
			defer w.followEarly(k)()
			return w.storeJoin(ctx, k, p, write, slot)
		}
	}
	if waits && !errors.Is(why, fault.Denied) { // admins would ignore the request for a join that is denied
		why = fault.New(fault.Unavailable, "join group", "the cluster was restored: an admin has to admit the account")
	}
	for slot != nil { // an earlier attempt may have been committed
		if s, err := k.shared.Enter(w.c.core.Net.Now(), w.c.core.Cluster.ID, k.ticket, k.in, bodies(k.log),
			slot); err == nil {
			return w.finishSelfJoin(ctx, k, s, k.log)
		}
		if slot, _, err = w.nextJoinSlot(ctx, k, &left); err != nil {
			return err
		}
	}
	if errors.Is(why, fault.Exists) { // the account may have asked by a link before it was invited
		if err := w.enterIfAdmitted(ctx); err != nil {
			return err
		}
	}
	if err := w.c.hearFromDevices(ctx); err != nil {
		return err
	}
	return w.joinRefused(k, why)
}

// awaitSelfJoin waits until a self-join completes or falls back to a join request.
func (c *Groups) awaitSelfJoin(ctx context.Context, id ident.GroupID) (out View, err error) {
	for {
		moved, changed := c.Moved.Watch(), c.core.Link.Changed.Watch()
		waits := false
		err := c.core.View(func(tx *store.Tx) error {
			g, err := c.get(tx, id)
			if err != nil {
				return err
			}
			out, waits = c.viewGroup(tx, g), Status(g.Status) == Waiting && !g.Asked
			return nil
		})
		switch {
		case err != nil:
			return out, err
		case !waits && out.Cause != "":
			return out, fault.New(fault.Denied, "join group", "%s", out.Cause)
		case !waits:
			return out, nil
		}
		if err := c.core.Keys.CheckActive("join group"); err != nil {
			return out, err
		}
		if _, cause := c.core.Link.Get(); cause != nil {
			return out, cause
		}
		select {
		case <-moved:
		case <-changed:
		case <-ctx.Done():
			return out, ctx.Err()
		}
	}
}

// revoke revokes the capabilities of void joins, as many as fit in one request, since anyone with a link can
// create many. Another admin may have revoked them already.
func (w *worker) revoke(ctx context.Context) error {
	var rows []int64
	var key private.Key
	admin := false
	r := &envelope.Request{Mailbox: w.mailbox, Mode: envelope.Each}
	err := w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err != nil {
			return err
		}
		if admin = g.admin(); admin {
			key, _ = g.state.AdminKey()
		}
		for _, ch := range tx.GroupChanges(w.id) {
			if want, err := decodePending(ch.Want); err == nil && want.Revoke != 0 &&
				len(r.Ops) < envelope.MaxOps {
				rows, r.Ops = append(rows, ch.N), append(r.Ops, envelope.Revoke{Serial: want.Revoke})
			}
		}
		return nil
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if admin && len(rows) > 0 {
		if err := w.each(ctx, r, seedKey{key}); err != nil {
			return err
		}
	}
	return w.c.core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		for _, n := range rows {
			tx.DropGroupChange(n)
		}
		return tx.Err()
	})
}
