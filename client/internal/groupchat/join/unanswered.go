package join

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// Admins do not answer a join request whose invitation was withdrawn, and the nodes still accept an invitee's
// requests. An invitation that allows a self-join can read the log, which shows the withdrawal.

// endIfWithdrawn abandons a join request if one of the last n commits of w.log has withdrawn its invitation.
func (w *Worker) endIfWithdrawn(ctx context.Context, a membership.Attempt, n int) error {
	in, _, err := member.OpenAttempt(a)
	if err != nil {
		return err
	}
	log := w.log.Commits
	for i := max(0, len(log)-n); in.Door && i < len(log); i++ {
		c, err := envelope.DecodeCommit(log[i].Body)
		if err != nil || c.Kind != groups.KindRevokeInvite || c.Index <= in.HeadIndex {
			continue
		}
		denied, err := w.deniesJoin(ctx, in, log[:i+1])
		if err != nil {
			return err
		}
		if denied {
			return w.failJoin(a, "the invitation was withdrawn")
		}
	}
	return nil
}

// mayPredateRemoval reports whether admins may ignore a link because they removed the account after making it. An
// account that was removed while it had no keys cannot tell which of the log's removals was its own.
func (w *Worker) mayPredateRemoval(ctx context.Context, in *groups.Invitation) (bool, error) {
	unknown := false
	err := w.c.Core.View(func(tx *store.Tx) error {
		g, err := w.c.Get(tx, w.Group)
		if err == nil {
			term := g.Record.Term
			unknown = term.Past == 0 && (term.Joined > 0 || term.Phase == membership.TermUndone)
		}
		return member.OrNoGroup(err)
	})
	if err != nil || !unknown || in.Bound || in.Door {
		return false, err
	}
	log, err := w.FetchLog(ctx, member.SeedKey{Seed: in.ReadKey()}, 0, 0)
	if errors.Is(err, fault.Denied) || errors.Is(err, fault.NotFound) {
		return false, nil // the request will fail with the cause
	}
	for _, e := range log {
		c, err := envelope.DecodeCommit(e.Body)
		if err == nil && c.Kind == groups.KindRemove && c.Index > in.HeadIndex {
			return true, nil
		}
	}
	return false, err
}

// deniesJoin reports whether a self-join at the end of log would have been denied. A single node could cause that by
// returning a wrong slot, so several must agree.
func (w *Worker) deniesJoin(ctx context.Context, in *groups.Invitation, log []envelope.Envelope) (bool, error) {
	keys, err := groups.NewKeys(rand.Reader)
	if err != nil {
		return false, err
	}
	k := &joinAttempt{selfJoin: &selfJoin{log: log}, in: in, ticket: in.DoorKeys(w.c.Core.Me, keys)}
	at := min(w.c.Core.NowMS(), in.NotAfter).Time() // a later commit may have admitted the account before the expiry
	for range member.SlotWitnesses {
		places := slotsOf(k.ticket, k.log)
		slot, _, err := w.nextJoinSlot(ctx, k, &places)
		if err != nil || slot == nil {
			return false, err
		}
		_, _, err = k.shared.Join(rand.Reader, at, w.c.Core.Cluster.ID, k.ticket, in, nil, member.Bodies(log), slot)
		if !errors.Is(err, fault.Denied) {
			return false, nil
		}
		w.c.Core.Net.Elsewhere(w.ID)
	}
	return true, nil
}
