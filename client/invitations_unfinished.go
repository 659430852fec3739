package client

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/admission"
)

// Making an invitation takes several requests, and its parts count against the user's allowance. The profile notes it before
// the first. If its link is never returned, it is withdrawn like any other.

// noteUnfinished stores the parts that an invitation may have so far.
func (c *Client) noteUnfinished(r invitationRecord) error {
	r.Link = r.parsed.Text()
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		metaUnfinished.For(r.parsed.Key().ID()).Set(tx, r)
		return tx.Err()
	})
}

// dropUnfinished forgets an invitation that the roster has refused.
func (c *Client) dropUnfinished(l *admission.Link) error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		metaUnfinished.For(l.Key().ID()).Drop(tx)
		return tx.Err()
	})
}

// abandonInvitation records an unfinished invitation as withdrawn.
func (c *Client) abandonInvitation(r invitationRecord) error {
	defer c.core.Wake() // it closes the parts that exist
	if err := c.markWithdrawn(r.parsed); err != nil {
		return err
	}
	return c.saveInvitation(r)
}

// abandonInvitations withdraws the invitations that an earlier process left unfinished.
func (c *Client) abandonInvitations() (err error) {
	for _, id := range core.Load(c.core, metaUnfinished.Suffixes) {
		r := core.Load(c.core, metaUnfinished.For(id).Get)
		if r.parsed, err = admission.ParseLink(r.Link); err != nil {
			continue // it expires
		}
		if err := c.abandonInvitation(r); err != nil {
			return err
		}
	}
	return nil
}

// withdrawalsDue reports whether a withdrawn invitation may still have open parts.
func (c *Client) withdrawalsDue(tx *store.Tx) bool {
	return slices.ContainsFunc(c.core.Docs(tx).Subjects(devicesync.Invitations), func(token string) bool {
		r, ok := c.invitationRecord(tx, token)
		return ok && r.withdrawn && !r.closed && !r.parsed.Expired(c.core.NowMS())
	})
}

// finishWithdrawals closes them.
func (c *Client) finishWithdrawals(ctx context.Context) error {
	return c.tidyInvitationsIf(ctx, func(r invitationRecord) bool { return r.withdrawn })
}
