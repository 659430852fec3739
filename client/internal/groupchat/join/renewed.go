package join

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/stall"
)

// An admin can renew a guest's invitation, and does so by itself after losing a device. Only the new invitation admits the
// guest, and only the replaced one has the keys of the messages before the renewal. A guest that was away has both.

// wasRenewed fetches the mail, and reports whether a later attempt has then taken the place of k. Letting k fail would erase
// its invitation.
func (w *Worker) wasRenewed(ctx context.Context, k *joinAttempt) (renewed bool, err error) {
	if !k.in.Bound || w.c.Core.Keys.Deleted() {
		return false, nil
	}
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := w.c.Inbox.Sync(ctx); err != nil {
		return false, err
	}
	current, _, err := w.candidates()
	return current != nil && current.ID != k.attempt.ID, err
}

// earlierInvitations returns the account's open personal invitations that precede that of k.
func (w *Worker) earlierInvitations(k *joinAttempt) (all []*groups.Invitation, err error) {
	err = w.c.Core.View(func(tx *store.Tx) error {
		g, err := w.c.Get(tx, w.Group)
		if err != nil {
			return member.OrNoGroup(err)
		}
		for _, o := range g.Record.Offers {
			in, err := groups.DecodeInvitation(o.Secret)
			if err == nil && in.Bound && in.HeadIndex < k.in.HeadIndex {
				all = append(all, in)
			}
		}
		return nil
	})
	if err != nil {
		return nil, core.WrapStoreError(err)
	}
	return all, nil
}

// enterJoined returns the state after the self-join of k, which log has.
func (w *Worker) enterJoined(k *joinAttempt, log []envelope.Envelope, slot []byte) (*groups.State, error) {
	earlier, err := w.earlierInvitations(k)
	if err != nil {
		return nil, err
	}
	enter := k.shared.Enter
	if len(earlier) > 0 { // only a replay of the whole log shows a renewal
		enter = groups.Enter
	}
	return enter(w.c.Core.Net.Now(), w.c.Core.Cluster.ID, k.ticket, k.in, member.Bodies(log), slot)
}

// fetchReplacedKeys adds to the newly entered state s the keys of the invitations that the one of k has renewed. It ignores
// those that were withdrawn or had expired.
func (w *Worker) fetchReplacedKeys(ctx context.Context, k *joinAttempt, s *groups.State, log []envelope.Envelope) error {
	earlier, err := w.earlierInvitations(k)
	if err != nil || len(earlier) == 0 || s.Admission().Invited == 0 {
		return err
	}
	_, keys, err := member.OpenAttempt(k.attempt)
	if err != nil {
		return err
	}
	for _, in := range earlier {
		if in.HeadIndex < s.Admission().Invited {
			continue
		}
		if err := w.takeSlots(ctx, k, in.DoorKeys(w.c.Core.Me, keys), k.in.Generation, s, log); err != nil {
			return err
		}
	}
	return nil
}
