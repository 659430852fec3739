package client

import (
	"context"
	"fmt"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// A restore of the cluster ends all invitations. Devices cannot tell it from a smaller loss, which ends none, so they ask.

// doubtInvitations schedules checkInvitations.
func (c *Client) doubtInvitations(tx *store.Tx, _ *core.Effects) error {
	if c.hasInvitations(tx) {
		metaInvitationsDoubted.Set(tx, true)
	}
	return tx.Err()
}

// checkInvitations withdraws the account's invitations that the cluster no longer accepts, and tells the user.
func (c *Client) checkInvitations(ctx context.Context) error {
	records, err := c.invitationRecords()
	if err != nil {
		return err
	}
	for _, r := range records {
		if r.closed || r.withdrawn || r.parsed.Expired(c.core.NowMS()) || !r.parsed.Admits() || !c.core.InviteOnly() {
			continue
		}
		if err := c.checkInvitation(ctx, r); err != nil {
			return err
		}
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		metaInvitationsDoubted.Drop(tx)
		return tx.Err()
	})
}

func (c *Client) checkInvitation(ctx context.Context, r invitationRecord) error {
	question := admission.Change{Verb: admission.Ask, Cluster: c.core.Cluster.ID, Subject: r.parsed.Key()}
	err := c.core.Enroll(ctx, "check invitation", question.Sign(r.parsed.Secret.Signing()))
	if fault.KindOf(err) != fault.Denied {
		return err
	}
	if _, spent, err := c.describeInvitation(ctx, r); err != nil || spent {
		return err
	}
	if err := c.markWithdrawn(r.parsed); err != nil {
		return err
	}
	name := r.parsed.Key().ID()
	if r.Label != "" {
		name = plain.Line(r.Label)
	}
	return c.core.UpdateLazy(func(_ *store.Tx, fx *core.Effects) error {
		fx.Emit(core.Event{Kind: core.EventNotice, Reason: reason.Of(reason.InvitationRestored, "name", name),
			Text: fmt.Sprintf("the cluster was restored, which has ended your invitation %q: make a new one", name)})
		fx.Then(c.core.Wake)
		return nil
	})
}
