package successor

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

// No join of a group on a lost cluster can succeed any more. It may have succeeded before, unknown to this device, so it ends only
// once the group has moved without inviting the account.

// invitationTimeout is the time allowed for an invitation to the successor to arrive, after the group and the account have moved.
const invitationTimeout = 5 * time.Minute

// EndLostJoin ends the account's join of a group that has moved from a lost cluster. Anyone who knows the group's ID can claim a
// move, so call it only if the group is stranded or the cluster lacks it.
func (c *Successors) EndLostJoin(ctx context.Context, id ident.GroupID) error {
	successors, err := c.claimedSuccessors(ctx, id)
	if err != nil || len(successors) == 0 {
		return err
	}
	return c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.Get(tx, id)
		if err != nil || g.View.Attempt == nil {
			return member.OrNoGroup(err)
		}
		switch a := g.View.Attempt; c.statusInAny(tx, successors) {
		case membership.Invited:
			return tx.Err() // a sibling may yet report that the account was a member
		case membership.Joined:
			g.Record.Close(a.ID)
			g.Record.Drop(func(o membership.Offer) bool { return o.ID == a.Invitation.ID })
		default:
			g.Record.Fail(a.Invitation.ID, member.CauseLostServer)
		}
		return c.SettleAndShare(tx, fx, g)
	})
}

// claimedSuccessors returns the unverified successors in a group's log of continuations, once their invitations are due.
func (c *Successors) claimedSuccessors(ctx context.Context, id ident.GroupID) (successors []ident.GroupID, err error) {
	if c.Core.ContinuedAt() == 0 {
		return nil, nil
	}
	key := groups.ContinuationKey(id, c.Core.ClusterFile().RootKey())
	all, err := c.readEntries(ctx, key)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	if arrived := core.Load(c.Core, c.Core.SuspectedAt); c.Core.NowMS().Sub(max(arrived, all[0].StoredAt)) < invitationTimeout {
		return nil, nil
	}
	for _, stored := range all {
		if entry, err := key.OpenContinuation(stored.Body); err == nil {
			successors = append(successors, entry.Successor)
		}
	}
	return successors, nil
}

// statusInAny returns Joined if the account is a member of one of the groups, Invited if it may become one, and else Outside.
func (c *Successors) statusInAny(tx *store.Tx, ids []ident.GroupID) membership.Status {
	status := membership.Outside
	for _, id := range ids {
		g, err := c.Get(tx, id)
		if err != nil {
			continue
		}
		switch g.View.Status {
		case membership.Joined, membership.Returning:
			return membership.Joined
		case membership.Invited, membership.Waiting:
			status = membership.Invited
		}
	}
	return status
}
