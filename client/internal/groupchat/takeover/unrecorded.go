package takeover

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// checkUnrecorded reports whether an invitation's group rightly continues group id, although no record names it. Release
// 0.5 stores none.
func (c *TakeOvers) checkUnrecorded(ctx context.Context, id ident.GroupID, in *groups.Invitation, held HeldInvitation) (bool,
	error) {
	open := false
	err := c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, id)
		if err != nil {
			return member.OrNoGroup(err)
		}
		_, known := tx.Group(in.Group)
		open = c.Followable(tx, g) && !known
		return nil
	})
	if err != nil || !open {
		return false, err
	}
	welcome, err := groups.DecodeWelcome(held.Predecessor)
	if err != nil {
		return false, nil
	}
	claim, key := succession.Unseen(in.Inviter, held.At), welcome.ReadKey()
	if s, watch := c.stateOf(id); s != nil {
		var ok bool
		claim, ok = watch.ClaimOf(in.Inviter, held.At)
		if !ok || s.Member(in.Inviter) == nil {
			return false, nil
		}
		key = s.ReadKey()
	}
	keep := c.Core.Keep()
	vetoes := func(at unixms.Time) bool { return succession.Vetoes(at, claim, held.At, keep) }
	return c.successors.MostLogs(ctx, id, key, func(log []envelope.Envelope) bool {
		last, err := envelope.DecodeCommit(successor.LastBefore(log, claim.At))
		current := err == nil && last.Read == member.SeedKey{Seed: welcome.ReadKey()}.Public() // a removed member's key is not
		return current && !slices.ContainsFunc(member.AdminCommits(log...), vetoes)
	})
}

// followUnrecorded links an invitation's group to group id if checkUnrecorded allows that.
func (c *TakeOvers) followUnrecorded(ctx context.Context, id ident.GroupID, in *groups.Invitation, held HeldInvitation) error {
	valid, err := c.checkUnrecorded(ctx, id, in, held)
	if err != nil || !valid {
		return err
	}
	return c.Core.Update(func(tx *store.Tx, _ *core.Effects) error {
		return errors.Join(c.successors.Link(tx, id, in.Group), c.Core.SaveDocuments(tx))
	})
}
