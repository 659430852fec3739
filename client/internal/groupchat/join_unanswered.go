package groupchat

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// Admins do not answer a join request whose invitation was withdrawn, and the nodes still accept an invitee's
// requests. An invitation that allows a self-join can read the log, which shows the withdrawal.

// endIfWithdrawn abandons a join request if one of the last n commits of w.log has withdrawn its invitation.
func (w *worker) endIfWithdrawn(ctx context.Context, a membership.Attempt, n int) error {
	in, _, err := openAttempt(a)
	if err != nil {
		return err
	}
	log := w.log.commits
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
func (w *worker) mayPredateRemoval(ctx context.Context, in *groups.Invitation) (bool, error) {
	unknown := false
	err := w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err == nil {
			term := g.record.Term
			unknown = term.Past == 0 && (term.Joined > 0 || term.Phase == membership.TermUndone)
		}
		return orNoGroup(err)
	})
	if err != nil || !unknown || in.Bound || in.Door {
		return false, err
	}
	log, err := w.fetchLog(ctx, seedKey{in.ReadKey()}, 0, 0)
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
func (w *worker) deniesJoin(ctx context.Context, in *groups.Invitation, log []envelope.Envelope) (bool, error) {
	keys, err := groups.NewKeys(rand.Reader)
	if err != nil {
		return false, err
	}
	k := &joinAttempt{selfJoin: &selfJoin{log: log}, in: in, ticket: in.DoorTicket(w.c.core.Me, keys)}
	at := min(w.c.core.NowMS(), in.NotAfter).Time() // a later commit may have admitted the account before the expiry
	for range slotWitnesses {
		places := k.slots()
		slot, _, err := w.nextJoinSlot(ctx, k, &places)
		if err != nil || slot == nil {
			return false, err
		}
		_, _, err = k.shared.Join(rand.Reader, at, w.c.core.Cluster.ID, k.ticket, in, nil, bodies(log), slot)
		if !errors.Is(err, fault.Denied) {
			return false, nil
		}
		w.c.core.Net.Elsewhere(w.mailbox)
	}
	return true, nil
}
