package groupchat

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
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
	return w.joined(s, log)
}

// joinLogMissing handles a reply that the group does not exist or that the invitation's key is unknown. A
// single replica could lie or lag, so several must agree.
func (w *worker) joinLogMissing(ctx context.Context, k *joinAttempt, cause error) error {
	k.denied++
	if k.denied < slotWitnesses || w.c.core.NowMS() < k.in.NotAfter && w.c.mayBeLost(ctx) {
		w.c.core.Net.Elsewhere(w.mailbox)
		return cause
	}
	w.selfJoin = nil
	return w.failJoin(k.attempt, "the cluster has no such group, or does not accept this invitation: "+reasonOf(cause))
}

// joinRefused ends a self-join because the account is already a member, must ask an admin, or cannot join.
func (w *worker) joinRefused(k *joinAttempt, why error) error {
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
	var already *groups.MemberError
	switch {
	case errors.As(why, &already):
		return w.foundTerm(k.attempt, already.Joined)
	case errors.Is(why, fault.Denied):
		return w.failJoin(k.attempt, reasonOf(why))
	}
	return w.updateJoin(k.attempt.ID, func(_ *store.Tx, g *group) error {
		g.record.NeedAdmin(k.attempt.ID, reasonOf(why))
		g.unshared = true
		return nil
	})
}

// foundTerm ends an attempt because the log has admitted the account with other keys, in commit joined.
func (w *worker) foundTerm(a membership.Attempt, joined uint64) error {
	return w.updateJoin(a.ID, func(_ *store.Tx, g *group) error {
		g.record.Admit(joined)
		g.unshared = true
		if g.record.Term.Ended() { // the log lists the account until an admin confirms its departure
			g.record.Fail(a.Invitation.ID, errStillLeaving.Detail)
			return nil
		}
		g.record.Close(a.ID)
		g.record.Drop(func(o membership.Offer) bool { return o.ID == a.Invitation.ID })
		return w.c.noteAdmin(g.ID, a.Invitation.From)
	})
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
