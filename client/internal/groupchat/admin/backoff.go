package admin

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// A change that the nodes reject is retried with backoff while later changes proceed. Changes that affect the
// same accounts keep their order, except that a removal never waits for a change in backoff.

// maxRefusals is the number of rejections that abandon a change. Each retry uses another replica if there
// is one, so that a single dishonest node cannot block a removal.
const maxRefusals = 5

// backoff is the retry state of a rejected change.
type backoff struct {
	until time.Time
	delay time.Duration
}

// refusal reports whether err is a rejection by the nodes rather than a transient failure, and whether the
// rejection is permanent.
func refusal(err error) (refused, forGood bool) {
	var f *fault.Error
	if !errors.As(err, &f) {
		return false, false
	}
	switch f.Kind {
	case fault.Unavailable, fault.WrongSwarm, fault.Stale:
		return false, false
	}
	return true, f.Kind != fault.Limited
}

// recordAttempt records the outcome of an attempt at ch. It returns nil if the next change can proceed,
// because ch is done, in backoff or abandoned.
func (w *Worker) recordAttempt(ctx context.Context, ch store.GroupChange, cause error) error {
	var broken *core.StoreError
	refused, _ := refusal(cause)
	switch {
	case cause == nil:
		delete(w.backoffs, ch.N)
		return nil
	case errors.As(cause, &broken), ctx.Err() != nil, !refused && ch.Cause == member.FailureText(cause):
		return cause
	case refused:
		w.c.Core.Log.Debug("group change refused", "error", cause)
		delay := retry.NextDelay(w.backoffs[ch.N].delay, cause)
		w.backoffs[ch.N] = backoff{time.Now().Add(delay), delay}
		w.c.Core.Net.Elsewhere(w.ID)
	}
	ch.Cause = member.FailureText(cause)
	err := w.c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		return w.c.noteCause(tx, fx, ch, cause)
	})
	if err != nil {
		return err
	}
	if refused {
		return nil
	}
	return cause
}

// noteCause saves a change with its failure cause, or abandons it after too many rejections.
func (c *Admin) noteCause(tx *store.Tx, fx *core.Effects, ch store.GroupChange, cause error) error {
	if !slices.ContainsFunc(tx.GroupChanges(ch.Group),
		func(o store.GroupChange) bool { return o.N == ch.N }) {
		return tx.Err() // it was committed after all, or the group has ended
	}
	// Do not wake the worker, which must back off.
	fx.Emit(core.Event{Kind: core.EventGroup, Group: &ch.Group})
	restored := member.TaskCompare.Has(tx, ch.Group) // the nodes may lack the commits that ch follows
	if _, forGood := refusal(cause); forGood && !restored {
		w, err := member.DecodePending(ch.Want)
		if err != nil {
			return err
		}
		if w.Refused++; w.Refused >= maxRefusals {
			g, err := c.Get(tx, ch.Group)
			if err == nil {
				c.GiveUp(tx, fx, g, ch, cause)
			}
			return err
		}
		if ch.Want, err = json.Marshal(w); err != nil {
			return fault.Wrap(fault.Internal, "encode group change", err)
		}
	}
	tx.SaveGroupChange(&ch)
	return tx.Err()
}

// NextChange returns the next change to attempt, or nil if all are blocked, and the time until the first
// skipped change is due for a retry, or 0 if there is none.
func (w *Worker) NextChange(changes []store.GroupChange) (next *store.GroupChange, again time.Duration) {
	if len(changes) == 0 || len(w.backoffs) == 0 {
		clear(w.backoffs)
		changes = changes[:min(len(changes), 1)]
	}
	maps.DeleteFunc(w.backoffs, func(n int64, _ backoff) bool {
		return !slices.ContainsFunc(changes, func(ch store.GroupChange) bool { return ch.N == n })
	})
	before := map[string]bool{} // subjects of the skipped changes
	for i := range changes {
		about, removal := member.Concern(&changes[i])
		left := time.Until(w.backoffs[changes[i].N].until)
		switch {
		case left > 0:
			if again == 0 || left < again {
				again = left
			}
		case removal || !slices.ContainsFunc(about, func(s string) bool { return before[s] }):
			return &changes[i], again
		}
		for _, s := range about {
			before[s] = true
		}
	}
	return nil, again
}

// dropOvertaken cancels the additions and invitations that were queued before a committed removal and are
// still pending, because they would readmit the removed accounts.
func (c *Admin) dropOvertaken(tx *store.Tx, fx *core.Effects, g *member.Group, by store.GroupChange,
	removed *groups.Change) error {
	if removed.Kind != groups.KindRemove && removed.Kind != groups.KindRevokeInvite || removed.Return {
		return tx.Err()
	}
	gone := member.AccountsOf(removed)
	for _, row := range tx.GroupChanges(g.ID) {
		w, err := member.DecodePending(row.Want)
		if err != nil {
			return err
		}
		ch, err := groups.DecodeChange(w.Change)
		out := func(id ident.AccountID) bool { return slices.Contains(gone, id) }
		if err != nil || row.N > by.N || ch.Kind != groups.KindAdd && ch.Kind != groups.KindInvite ||
			!slices.ContainsFunc(member.AccountsOf(&ch), out) {
			continue
		}
		ch.Invite.For = slices.DeleteFunc(ch.Invite.For, func(g groups.Guest) bool { return out(g.Account) })
		ch.Invite.Uses = uint32(len(ch.Invite.For))
		if ch.Kind == groups.KindAdd || ch.Invite.Uses == 0 {
			c.GiveUp(tx, fx, g, row, fault.New(fault.Denied, "add to group", "%s was removed meanwhile",
				core.Short(gone[0])))
			continue
		}
		w.Change = ch.Encode()
		if row.Want, err = json.Marshal(w); err != nil {
			return fault.Wrap(fault.Internal, "encode group change", err)
		}
		tx.SaveGroupChange(&row)
	}
	return tx.Err()
}
