package takeover

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A restore of the cluster can erase the record of a take-over. Its author then stores it again, so that the members who
// are still away follow it.

// RepeatTakeOvers marks the groups whose logs were on a lost cluster, and schedules a check that the nodes still have the
// records of this account's take-overs.
func (c *TakeOvers) RepeatTakeOvers(tx *store.Tx, fx *core.Effects) error {
	for old := range c.Stored(tx) {
		c.Strand(tx, fx, old)
		if _, ok := c.ownSuccessor(tx, old.ID); ok && old.State != nil {
			taskRecord.Set(tx, old.ID, c.After(member.CompareAfter))
		}
	}
	return tx.Err()
}

// ownSuccessor returns the successor of a group, and whether this account has created it.
func (c *TakeOvers) ownSuccessor(tx *store.Tx, old ident.GroupID) (ident.GroupID, bool) {
	id, linked := c.Linked(tx, devicesync.GroupSuccessor, old)
	g, err := c.Get(tx, id)
	return id, linked && err == nil && g.State != nil && g.Joined() == 1
}

// recordAgain runs taskRecord. If the claim is gone too, a new one has to wait for its notice.
func (c *TakeOvers) recordAgain(ctx context.Context, e store.GroupTask) error {
	next, err := c.restoreRecord(ctx, e.Group)
	if err != nil {
		return err
	}
	return c.UpdateForTask(e, func(tx *store.Tx, _ *member.Group) error {
		taskRecord.Drop(tx, e.Group)
		if next != 0 {
			taskRecord.Set(tx, e.Group, next)
		}
		return tx.Err()
	})
}

// restoreRecord takes the next step toward a valid record, and returns when to take another, or 0.
func (c *TakeOvers) restoreRecord(ctx context.Context, old ident.GroupID) (next unixms.Time, err error) {
	var id ident.GroupID
	own := false
	if err := c.Core.View(func(tx *store.Tx) error {
		id, own = c.ownSuccessor(tx, old)
		return tx.Err()
	}); err != nil {
		return 0, core.WrapStoreError(err)
	}
	s, _ := c.stateOf(old)
	if s == nil || !own {
		return 0, nil
	}
	if c.IsStranded(old) {
		return c.restoreContinuation(ctx, s, id)
	}
	if recorded, err := c.successors.Recorded(ctx, s); recorded || err != nil {
		return 0, err
	}
	now := c.Core.NowMS()
	if absent, err := c.adminsAbsent(ctx, s, now.Add(-succession.LeastAbsence)); !absent || err != nil {
		return 0, err
	}
	claim, err := c.successors.Append(ctx, s, ident.GroupID{})
	if err != nil {
		return 0, err
	}
	if due := claim.Due().Add(succession.Margin); now < due {
		return due, nil
	}
	_, err = c.successors.Append(ctx, s, id)
	return now.Add(member.Day), err
}

// restoreContinuation is restoreRecord for a stranded group. Without the record, an admin who comes later would found a rival.
func (c *TakeOvers) restoreContinuation(ctx context.Context, old *groups.State, id ident.GroupID) (next unixms.Time, err error) {
	if c.IsStranded(id) {
		return 0, nil
	}
	l, err := c.successors.ReadContinuations(ctx, old.Group(), nil, func(by ident.AccountID) bool { return by == c.Core.Me })
	if err != nil || slices.ContainsFunc(l.Records, func(r successor.Record) bool { return r.Successor == id }) {
		return 0, err
	}
	err = c.successors.AppendContinuation(ctx, l, c.censusOf(old).Continuation(id))
	switch {
	case errors.Is(err, fault.Unavailable), ctx.Err() != nil:
		return 0, err
	case errors.Is(err, fault.Stale):
		return c.After(time.Hour), nil
	}
	return 0, nil // also if a former member has made the log unusable
}
