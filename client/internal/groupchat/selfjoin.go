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

// Whoever is invited, or has a link of a public group, needs no admin: the invitation opens a slot with the
// keys of the generation, and with these its holder makes the commit that lets it in. The wish lies in the
// store like any wish to join, with keys and without a request; a commit that went in before the process died
// is found in the log by those keys. What cannot be done so is asked of the admins, as by any link.

// selfJoining reports whether the account is about to come in without an admin.
func (g *group) selfJoining() bool {
	return Status(g.Status) == Waiting && g.Keys != nil && g.Request == nil
}

// cancelsJoin reports whether the account declined while it was about to come in: a commit may have gone in,
// and then it leaves.
func (g *group) cancelsJoin() bool {
	return g.Status == Declined && g.Keys != nil && g.Invitation != nil
}

// asksAt reports whether the account waits for an admin who was asked because an invitation did not let it in
// at once: that may have changed.
func (g *group) asksAt(in *groups.Invitation) bool {
	if !in.Door || Status(g.Status) != Waiting || g.Request == nil {
		return false
	}
	return g.by(in)
}

// by reports whether an invitation is the one that the group has.
func (g *group) by(in *groups.Invitation) bool {
	of, err := groups.DecodeInvitation(g.Invitation)
	return err == nil && of.Serial == in.Serial
}

// selfJoin is what the attempts to come in by one invitation have read.
type selfJoin struct {
	serial uint64
	log    []envelope.Envelope
	head   envelope.Seq // a sequence number that the log is known to reach
	denied int          // attempts that found no way in
	shared groups.Shared
}

// joinAttempt is one attempt to come in.
type joinAttempt struct {
	*selfJoin
	canceled   bool // it only looks whether an earlier one went in
	in         *groups.Invitation
	ticket     *groups.Ticket
	credential []byte
	invited    []byte // the slot that came with the invitation; nil: it was not fetched
}

// newJoinAttempt begins an attempt, with the log as it is now; nil: the account does not want to come in any
// more.
func (w *worker) newJoinAttempt(ctx context.Context) (k *joinAttempt, err error) {
	err = w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || !g.selfJoining() && !g.cancelsJoin() {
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
		// Usually it is still the newest. If it does not come, nextJoinSlot asks again.
		slot, key := &k.invited, seedKey{k.in.ReadKey()}
		beside.Go(func() { *slot, _ = w.fetchSlot(ctx, key, at) })
	}
	return k, w.readJoinLog(ctx, k)
}

// readJoinLog reads what came to the log since the last attempt.
func (w *worker) readJoinLog(ctx context.Context, k *joinAttempt) error {
	after := envelope.Seq(0)
	if n := len(k.log); n > 0 {
		after = k.log[n-1].Seq
	}
	more, err := w.fetchLog(ctx, seedKey{k.in.ReadKey()}, after, k.head)
	if err != nil {
		if k.head = 0; errors.Is(err, fault.Corrupt) {
			w.c.core.Net.Elsewhere(w.mailbox)
			return w.warn(err.Error())
		}
		return err
	}
	if k.canceled || k.denied > 0 { // a replica that lags must not hide a commit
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
		w.selfJoin = nil // what a node made up does not add up
		w.c.core.Net.Elsewhere(w.mailbox)
		return fault.New(fault.Unavailable, "join group", "the node has %d commits, want at least %d",
			len(k.log), k.in.HeadIndex)
	}
	return nil
}

// joinSlot is where a slot of the door may lie.
type joinSlot struct {
	at         groups.Locator
	generation ident.GroupGeneration
}

// slots returns where the door's slots may lie, the newest first.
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

// nextJoinSlot takes the first of some slots that the nodes have; nil: none.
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

// trySelfJoin makes one attempt to come in. nil: look what is left to do.
func (w *worker) trySelfJoin(ctx context.Context) error {
	k, err := w.newJoinAttempt(ctx)
	switch {
	case k != nil && (errors.Is(err, fault.NotFound) || errors.Is(err, fault.Denied)):
		return w.joinLogMissing(k, err)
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
	if newest, err := envelope.DecodeCommit(k.log[len(k.log)-1].Body); slot != nil && !k.canceled &&
		err == nil && newest.Generation == generation {
		var p *groups.Proposal
		var write private.Key
		if p, write, why = k.shared.Join(cryptoRand, w.c.core.Net.Now(), w.c.core.Cluster.ID, k.ticket, k.in,
			k.credential, bodies(k.log), slot); why == nil {
			defer w.followEarly(k)()
			return w.storeJoin(ctx, k, p, write, slot)
		}
	}
	for slot != nil { // a commit of an earlier attempt may have gone in
		if s, err := k.shared.Enter(w.c.core.Net.Now(), w.c.core.Cluster.ID, k.ticket, k.in, bodies(k.log),
			slot); err == nil {
			return w.finishSelfJoin(ctx, k, s, k.log)
		}
		if slot, _, err = w.nextJoinSlot(ctx, k, &left); err != nil {
			return err
		}
	}
	return w.joinRefused(k, why)
}

// awaitSelfJoin returns once a join that needs no admin was made, or an admin was asked all the same.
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

// revoke tells the nodes to forget the capabilities of joins that do not count, as many as a request takes:
// whoever has a link can make many. Another admin may have been faster.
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
