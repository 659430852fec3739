package join

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// storeJoin stores the self-join commit and the capability for its key if the log's head is unchanged. When
// several accounts join at once, each loser of the race reads the new commits and retries.
func (w *Worker) storeJoin(ctx context.Context, k *joinAttempt, p *groups.Proposal, write private.Key,
	slot []byte) error {
	head := k.log[len(k.log)-1].Seq
	commit := envelope.Store{Namespace: envelope.GroupLog, IfHead: &head, Body: p.Commit}
	ops := append([]envelope.Op{commit}, p.Ops...)
	resp, err := w.StoreCommit(ctx, uint64(len(k.log))+1, p.Commit, write, ops)
	var f *fault.Error
	switch {
	case core.Superseded(err):
		k.head = max(k.head, core.HeadOf(err))
		if core.HeadOf(err) == 0 {
			w.c.Core.Net.Elsewhere(w.ID)
		}
		w.Jitter(ctx)
		return nil
	case errors.Is(err, fault.Invalid), errors.As(err, &f) && f.Kind == fault.Limited && f.RetryAfter == 0:
		return w.joinRefused(k, fault.Wrap(fault.Unavailable, "join group", err))
	case err != nil:
		return err
	}
	w.RacesLost = 0
	w.CommitHook(ctx, "stored")
	log := append(slices.Clip(k.log), envelope.Envelope{Namespace: envelope.GroupLog,
		Seq: resp.Results[0].Seq, StoredAt: resp.Clock, Body: p.Commit})
	s, err := w.enterJoined(k, log, slot)
	if err != nil {
		return err
	}
	return w.finishSelfJoin(ctx, k, s, log)
}

func (w *Worker) finishSelfJoin(ctx context.Context, k *joinAttempt, s *groups.State,
	log []envelope.Envelope) error {
	if err := w.FetchHistoryKeys(ctx, member.SeedKey{Seed: k.in.ReadKey()}, k.ticket, s, log); err != nil {
		return err
	}
	if err := w.fetchEarlierKeys(ctx, k, s, log); err != nil {
		return err
	}
	if err := w.fetchReplacedKeys(ctx, k, s, log); err != nil {
		return err
	}
	if err := w.c.Core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		for i, e := range log {
			tx.ConfirmJournal(w.ID, uint64(i)+1, e.Body)
		}
		tx.DropProposals(w.ID)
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
func (w *Worker) joinLogMissing(ctx context.Context, k *joinAttempt, cause error) error {
	k.denied++
	if k.denied < member.SlotWitnesses {
		w.c.Core.Net.Elsewhere(w.ID)
		return cause
	}
	if w.c.Core.NowMS() < k.in.NotAfter && w.c.MayBeLost(ctx) {
		w.c.Core.Net.Elsewhere(w.ID)
		return errors.Join(cause, w.awaitInvitation(ctx, k.attempt))
	}
	w.selfJoin = nil
	return w.failJoin(k.attempt, "the cluster has no such group, or does not accept this invitation: "+reasonOf(cause))
}

// joinRefused ends a self-join because the account is already a member, must ask an admin, or cannot join.
func (w *Worker) joinRefused(k *joinAttempt, why error) error {
	switch fault.KindOf(why) {
	case fault.Denied: // a single node could cause this by returning a wrong slot
		if k.denied++; k.denied < member.SlotWitnesses {
			w.c.Core.Net.Elsewhere(w.ID)
			return nil
		}
	case fault.Exists, fault.Limited, fault.Unavailable:
	case fault.Stale: // a lagging replica
		return fault.Wrap(fault.Unavailable, "join group", why)
	default:
		w.selfJoin = nil
		w.c.Core.Net.Elsewhere(w.ID)
		return w.Refuse(why)
	}
	w.selfJoin = nil
	var already *groups.MemberError
	switch {
	case errors.As(why, &already):
		return w.foundTerm(k.attempt, already.Joined)
	case errors.Is(why, fault.Denied):
		return w.failJoin(k.attempt, reasonOf(why))
	}
	return w.updateJoin(k.attempt.ID, func(_ *store.Tx, g *member.Group) error {
		g.Record.NeedAdmin(k.attempt.ID, reasonOf(why))
		g.Unshared = true
		return nil
	})
}

// foundTerm ends an attempt because the log has admitted the account with other keys, in commit joined.
func (w *Worker) foundTerm(a membership.Attempt, joined uint64) error {
	return w.updateJoin(a.ID, func(tx *store.Tx, g *member.Group) error {
		g.Record.Admit(joined)
		g.Unshared = true
		if g.Record.Term.Ended() { // the log lists the account until an admin confirms its departure
			g.Record.Fail(a.Invitation.ID, errStillLeaving.Detail)
			return nil
		}
		g.Record.Close(a.ID)
		g.Record.Drop(func(o membership.Offer) bool { return o.ID == a.Invitation.ID })
		return w.c.NoteAdmin(tx, g.ID, a.Invitation.From)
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

// fetchEarlierKeys adds to the newly entered state s the keys of the generations that ended between an
// invitation and the self-join: all for a guest, and the days of its history for the holder of a public link.
// Missing or unusable slots only reduce the readable messages.
func (w *Worker) fetchEarlierKeys(ctx context.Context, k *joinAttempt, s *groups.State,
	log []envelope.Envelope) error {
	if !k.in.Bound && s.Given() == 0 {
		return nil
	}
	if err := w.takeSlots(ctx, k, k.ticket, s.Generation()-1, s, log); err != nil {
		return err
	}
	if !k.in.Bound {
		index, _ := s.Head()
		s.Erase(log[index-1].StoredAt.Day()-uint32(s.Given()), w.c.Core.Net.Now())
	}
	return nil
}

// takeSlots adds to s the keys from the slots that the entry keys have in the generations up to last.
func (w *Worker) takeSlots(ctx context.Context, k *joinAttempt, ticket *groups.EntryKeys, last ident.GroupGeneration,
	s *groups.State, log []envelope.Envelope) error {
	for _, at := range slotsOf(ticket, k.log) {
		if at.generation > last || at.generation+maxEarlierSlots < s.Generation() {
			continue
		}
		slot, err := w.FetchSlot(ctx, member.SeedKey{Seed: k.in.ReadKey()}, at.at)
		if err != nil {
			return err
		}
		i := carrierOf(log, slot)
		if i < 0 {
			continue
		}
		ended := member.GenerationStart(log, at.generation+1).StoredAt.Time()
		if err := s.TakeEarlierSlot(ticket, log[i].Body, slot, ended); err != nil {
			w.c.Core.Log.Warn("group history not applied", "error", err)
		}
	}
	return nil
}

// maxEarlierSlots limits how many generations back a self-join looks for the slots of its invitation. A
// handover holds the keys of no more.
const maxEarlierSlots = 30

// carrierOf returns the position in log of the commit that carried slot, or -1.
func carrierOf(log []envelope.Envelope, slot []byte) int {
	return slices.IndexFunc(log, func(e envelope.Envelope) bool {
		c, err := envelope.DecodeCommit(e.Body)
		return err == nil && bytes.HasPrefix(slot, c.SlotsRoot[:]) && c.SlotsRoot != [32]byte{}
	})
}

// awaitInvitation records that a restore has undone the invitation of an attempt. If the group has moved from a lost cluster,
// nobody will store the invitation again, and the attempt ends.
func (w *Worker) awaitInvitation(ctx context.Context, a membership.Attempt) error {
	err := w.updateJoin(a.ID, func(tx *store.Tx, g *member.Group) error {
		w.c.NoteUnknownInvitation(tx, g.ID, a.ID)
		return tx.Err()
	})
	if err != nil {
		return err
	}
	return w.c.successors.EndLostJoin(ctx, w.Group)
}
