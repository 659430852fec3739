package client

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The cluster ends invitations without telling their makers: by the operator's order, with the right to invite, and all of them in
// a restore, which devices cannot tell from a smaller loss. So devices ask.

// checkInvitationsEvery is the interval between two regular checks.
const checkInvitationsEvery = time.Hour

// doubtInvitations schedules checkInvitations after a restore.
func (c *Client) doubtInvitations(tx *store.Tx, _ *core.Effects) error {
	if c.hasInvitations(tx) {
		metaInvitationsDoubted.Set(tx, true)
	}
	return tx.Err()
}

// invitationCheckDue returns when checkInvitations next has work.
func (c *Client) invitationCheckDue(tx *store.Tx) (unixms.Time, bool) {
	if metaInvitationsDoubted.Get(tx) {
		return 0, true
	}
	hasAny := c.core.InviteOnly() && c.hasInvitations(tx)
	checked := metaInvitationsChecked.Get(tx)
	if checked > c.core.NowMS() { // the clock was ahead
		return 0, hasAny
	}
	return checked.Add(checkInvitationsEvery), hasAny
}

// checkInvitations withdraws the account's invitations that the cluster no longer accepts, and tells the user.
func (c *Client) checkInvitations(ctx context.Context) error {
	restored := core.Load(c.core, metaInvitationsDoubted.Get)
	records, err := c.invitationRecords()
	if err != nil {
		return err
	}
	for _, r := range records {
		if r.closed || r.withdrawn || r.parsed.Expired(c.core.NowMS()) || !r.parsed.Admits() || !c.core.InviteOnly() {
			continue
		}
		if err := c.checkInvitation(ctx, r, restored); err != nil {
			return err
		}
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		if restored {
			metaInvitationsDoubted.Drop(tx)
		}
		metaInvitationsChecked.Set(tx, c.core.NowMS())
		return tx.Err()
	})
}

func (c *Client) checkInvitation(ctx context.Context, r invitationRecord, restored bool) error {
	question := admission.Change{Verb: admission.Ask, Cluster: c.core.Cluster.ID, Subject: r.parsed.Key()}
	err := c.core.Enroll(ctx, "check invitation", question.Sign(r.parsed.Secret.Signing()))
	if fault.KindOf(err) != fault.Denied {
		return err
	}
	if !restored {
		if ended, err := c.endedByCluster(ctx, r, err); err != nil || !ended {
			return err
		}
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
	notice := core.Event{Kind: core.EventNotice, Reason: reason.Of(reason.InvitationEnded, "name", name),
		Text: fmt.Sprintf("the cluster has ended your invitation %q: make a new one if you may still invite", name)}
	if restored {
		notice.Reason = reason.Of(reason.InvitationRestored, "name", name)
		notice.Text = fmt.Sprintf("the cluster was restored, which has ended your invitation %q: make a new one", name)
	}
	return c.core.UpdateLazy(func(_ *store.Tx, fx *core.Effects) error {
		fx.Emit(notice)
		fx.Then(c.core.Wake)
		return nil
	})
}

// endedByCluster reports whether the refusal of an invitation has a cause outside the account.
func (c *Client) endedByCluster(ctx context.Context, r invitationRecord, refusal error) (ended bool, err error) {
	// If it is used up, the greetings of its newcomers may still come.
	if !fault.HasReason(refusal, reason.InvitationRevoked) {
		return false, nil
	}
	// Another device may have withdrawn it, or have removed one, after which the user is asked to replace it.
	if err := c.syncMailboxes(ctx); err != nil {
		return false, err
	}
	if _, _, current := c.openToken(r.parsed.Token); !current {
		return false, nil
	}
	err = c.core.View(func(tx *store.Tx) error {
		synced, ok := c.invitationRecord(tx, string(r.parsed.Token))
		ended = ok && !synced.withdrawn && !synced.closed
		return tx.Err()
	})
	return ended, err
}
