package groupchat

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/stall"
)

// storeJoin stores the self-join commit and the capability for its key if the log's head is unchanged. When
// several accounts join at once, each loser of the race reads the new commits and retries.
func (w *worker) storeJoin(ctx context.Context, k *joinAttempt, p *groups.Proposal, write private.Key,
	slot []byte) error {
	head := k.log[len(k.log)-1].Seq
	commit := envelope.Store{Namespace: envelope.GroupLog, IfHead: &head, Body: p.Commit}
	ops := append([]envelope.Op{commit}, p.Ops...)
	resp, err := w.storeCommit(ctx, uint64(len(k.log))+1, p.Commit, write, ops)
	var f *fault.Error
	switch {
	case core.Superseded(err):
		k.head = max(k.head, core.HeadOf(err))
		if core.HeadOf(err) == 0 {
			w.c.core.Net.Elsewhere(w.mailbox)
		}
		w.jitter(ctx)
		return nil
	case errors.Is(err, fault.Invalid), errors.As(err, &f) && f.Kind == fault.Limited && f.RetryAfter == 0:
		return w.joinRefused(k, fault.Wrap(fault.Unavailable, "join group", err))
	case err != nil:
		return err
	}
	w.lost = 0
	w.commitHook(ctx, "stored")
	log := append(slices.Clip(k.log), envelope.Envelope{Namespace: envelope.GroupLog,
		Seq: resp.Results[0].Seq, StoredAt: resp.Clock, Body: p.Commit})
	s, err := k.shared.Enter(w.c.core.Net.Now(), w.c.core.Cluster.ID, k.ticket, k.in, bodies(log), slot)
	if err != nil {
		return err
	}
	return w.finishSelfJoin(ctx, k, s, log)
}

func (w *worker) finishSelfJoin(ctx context.Context, k *joinAttempt, s *groups.State,
	log []envelope.Envelope) error {
	if err := w.fetchHistoryKeys(ctx, seedKey{k.in.ReadKey()}, k.ticket, s, log); err != nil {
		return err
	}
	if err := w.fetchEarlierKeys(ctx, k, s, log); err != nil {
		return err
	}
	if err := w.c.core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		for i, e := range log {
			tx.ConfirmJournal(w.mailbox, uint64(i)+1, e.Body)
		}
		tx.DropProposals(w.mailbox)
		return tx.Err()
	}); err != nil {
		return err
	}
	w.selfJoin = nil
	s.Share(nil)
	return w.entered(s, log)
}

// joinLogMissing handles a reply that the group does not exist or that the invitation's key is unknown. A
// single replica could lie or lag, so several must agree.
func (w *worker) joinLogMissing(ctx context.Context, k *joinAttempt, cause error) error {
	k.denied++
	if k.denied < slotWitnesses || !k.canceled && w.c.core.NowMS() < k.in.NotAfter && w.c.mayBeLost(ctx) {
		w.c.core.Net.Elsewhere(w.mailbox)
		return cause
	}
	w.selfJoin = nil
	if k.canceled {
		return w.finishCanceledJoin()
	}
	return w.endJoin("the cluster has no such group, or does not accept this invitation: " +
		reasonOf(cause))
}

// joinRefused ends a self-join because the account is already a member, must ask an admin, or cannot join.
func (w *worker) joinRefused(k *joinAttempt, why error) error {
	if k.canceled {
		return w.finishCanceledJoin()
	}
	switch fault.KindOf(why) {
	case fault.Denied: // a single node could cause this by returning a wrong slot
		if k.denied++; k.denied < slotWitnesses {
			w.c.core.Net.Elsewhere(w.mailbox)
			return nil
		}
	case fault.Exists, fault.Limited, fault.Unavailable:
	case fault.Stale: // a lagging replica
		return fault.Wrap(fault.Unavailable, "join group", why)
	default:
		w.selfJoin = nil
		w.c.core.Net.Elsewhere(w.mailbox)
		return w.refuse(why)
	}
	w.selfJoin = nil
	err := w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || !g.selfJoining() || !g.by(k.in) {
			return err
		}
		switch fault.KindOf(why) {
		case fault.Exists:
			if w.c.leftFoundJoin(g, why) {
				return w.c.joinEnded(tx, fx, g, errStillLeaving.Detail)
			}
			if err := w.c.awaitKeys(tx, fx, g); err != nil {
				return err
			}
			return w.c.noteFoundJoin(tx, g, k.in, why)
		case fault.Denied:
			return w.c.joinEnded(tx, fx, g, reasonOf(why))
		}
		if k.in.Generation < g.Past { // no admin accepts an invitation this old
			return w.c.joinEnded(tx, fx, g, errOldLink.Detail)
		}
		g.Cause = reasonOf(why)
		if errors.Is(why, fault.Invalid) {
			// The nodes may know the key from an earlier membership that this device has not seen.
			keys, err := groups.NewKeys(cryptoRand)
			if err != nil {
				return err
			}
			g.Keys = keys.Marshal()
		}
		if err := w.c.makeRequest(g); err != nil {
			return err
		}
		w.c.save(tx, g)
		w.c.changed(fx, g.ID)
		return tx.Err()
	})
	if err != nil {
		return err
	}
	w.c.WakeScheduler()
	return nil
}

// finishCanceledJoin discards the keys of a declined self-join that was never committed.
func (w *worker) finishCanceledJoin() error {
	w.selfJoin = nil
	return w.note(func(tx *store.Tx, fx *core.Effects, g *group) {
		if g.cancelsJoin() {
			g.Keys = nil
			w.c.save(tx, g)
		}
	})
}

// awaitKeys makes this device request the group's keys, because another device of the account joined.
func (c *Groups) awaitKeys(tx *store.Tx, fx *core.Effects, g *group) error {
	asked, _ := tx.GroupTask(g.ID, taskAsked) // a request to rejoin may still be pending
	g.Status, g.Invitation, g.Keys, g.Cause = string(Returning), nil, asked.Note, ""
	g.Warning = "the account is already in the group, and this device is waiting for its keys: if no other " +
		"device of the account has them, an admin must remove the account first"
	c.save(tx, g)
	c.addTask(tx, g.ID, taskAsk, c.core.Tunables.GroupAsk)
	c.changed(fx, g.ID)
	return tx.Err()
}

// reasonOf returns the user-facing detail of err without the operation.
func reasonOf(err error) string {
	var f *fault.Error
	for errors.As(err, &f) && f.Detail == "" && f.Cause != nil {
		err = f.Cause
	}
	if f != nil && f.Detail != "" {
		return f.Detail
	}
	return err.Error()
}

// voidJoin queues the revocation of a void self-join's capability, which the nodes accepted before any member
// could validate the commit.
func (c *Groups) voidJoin(tx *store.Tx, g *group, commit []byte) error {
	if !g.admin() || g.state.Form() == groups.FormShared {
		return nil
	}
	d, err := g.state.Describe(commit)
	if err != nil || !d.Void || d.Kind != groups.KindJoin {
		return nil
	}
	_, err = c.queuePending(tx, g.ID, pendingChange{Revoke: envelope.Serial(d.Index, 0)})
	return err
}

// each sends a request of independent operations, ignoring NotFound results.
func (w *worker) each(ctx context.Context, r *envelope.Request, key seedKey) error {
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	resp, _, err := w.c.core.Request(ctx, core.PurposeInbox, r, key)
	if err != nil {
		return err
	}
	for _, res := range resp.Results {
		if res.Err != nil && res.Err.Kind != fault.NotFound {
			return res.Err
		}
	}
	return nil
}
