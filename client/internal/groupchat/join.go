package groupchat

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// The documentation of package membership describes the steps of a join. This file has the user's commands. The
// actions are in:
//
//	offers.go        receiving an invitation
//	join_self.go     SelfJoin
//	join_request.go  AskAdmins
//	join_look.go     Withdraw and Look
//	enter.go         installing the keys
//	rejoin.go        SeekKeys
//	join_marks.go    requests of siblings of an earlier release

// errOldLink is the error of a join by a link that predates the removal of the account.
var errOldLink = fault.New(fault.Denied, "join group",
	"the link is older than the removal of this account: ask for a new one").Because(reason.GroupLinkOutdated)

var (
	errInvitedSinceLink = fault.New(fault.Denied, "join group",
		"the link is older than the removal of this account: accept the invitation to the group instead").
		Because(reason.GroupLinkOutdated)
	errStillLeaving = fault.New(fault.Denied, "join group",
		"this account has left the group, and no admin has confirmed that yet: ask an admin for a new link").
		Because(reason.GroupLinkOutdated)
)

// begin adds an attempt with new keys to g's record, and returns it. The caller must settle the group.
func (c *Groups) begin(tx *store.Tx, g *group, in membership.Invitation) (membership.Attempt, error) {
	keys, err := groups.NewKeys(rand.Reader)
	if err != nil {
		return membership.Attempt{}, err
	}
	g.record.Begin(keys.SignPublic(), keys.Marshal(), in, c.local(tx, g), c.core.NowMS())
	g.unshared = true
	return g.record.Attempts[keys.SignPublic()], nil
}

// Accept accepts an invitation. The account joins as soon as the cluster is reachable. Errors: NotFound (no
// pending invitation).
func (c *Groups) Accept(ctx context.Context, id ident.GroupID) error {
	return c.answerInvitation(ctx, id, func(tx *store.Tx, g *group) error {
		var err error
		switch a := g.view.Attempt; {
		case a == nil:
			_, err = c.begin(tx, g, g.view.Offer.Invitation)
		case a.Invitation.Direct && a.NeedsAdmin: // a self-join may have become possible
			_, err = c.begin(tx, g, a.Invitation)
		}
		return err
	})
}

// Decline declines an invitation and notifies the inviter. It cancels a join in progress: if the account is admitted
// anyway, it leaves. Errors: as for Accept.
func (c *Groups) Decline(ctx context.Context, id ident.GroupID) error {
	if err := cmp.Or(ctx.Err(), c.core.Keys.CheckActive("answer invitation")); err != nil {
		return err
	}
	if shown, err := c.cancelMarkedJoin(id); shown || err != nil {
		return err
	}
	return c.answerInvitation(ctx, id, func(tx *store.Tx, g *group) error {
		in := g.invitation()
		g.record.Decline(c.local(tx, g), c.core.NowMS())
		if in == nil || !in.Bound {
			return nil
		}
		err := c.setStanding(g.ID, devicesync.Standing{Status: devicesync.GroupDeclined, Joined: in.Serial})
		return errors.Join(err, c.sendControl(tx, in.Inviter, &bodyv1.Body{Kind: &bodyv1.Body_GroupInvitation{
			GroupInvitation: &bodyv1.GroupInvitation{GroupId: g.ID[:], Declined: true}}}))
	})
}

// answerInvitation applies the user's answer to a group that the account is invited to or is joining.
func (c *Groups) answerInvitation(ctx context.Context, id ident.GroupID, answer func(*store.Tx, *group) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := c.core.Keys.CheckActive("answer invitation"); err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.getNewest(tx, id)
		if err != nil {
			return err
		}
		if g.view.Status != Invited && g.view.Status != Waiting {
			return fault.New(fault.NotFound, "answer invitation", "the group has no pending invitation").
				Because(reason.NoRequest)
		}
		if err := answer(tx, g); err != nil {
			return err
		}
		return c.settleAndShare(tx, fx, g)
	})
}

// JoinLink joins a group by link. The status is Waiting until an admin's device responds. A public group
// admits the account before JoinLink returns, unless an admin is needed after all (a pending "join" gives the
// reason) or another device of the account joined first and its keys are in transit. It needs Run. Errors:
// Invalid (the text), NotFound (the link was closed, is used up or has expired), Denied (the link predates
// this account's removal; for a public group also if the account is banned or the group has ended), Corrupt
// (the published invitation was replaced), Unavailable. A join that has started continues after Unavailable
// and after ctx ends.
func (c *Groups) JoinLink(ctx context.Context, text string) (out View, err error) {
	link, err := groups.ParseLink(text)
	if err != nil {
		return out, err
	}
	if err := c.core.Keys.CheckActive("join group"); err != nil {
		return out, err
	}
	if err := c.core.WaitOnline(ctx); err != nil {
		return out, err
	}
	in, _, err := c.fetchLink(ctx, link)
	if err != nil {
		return out, err
	}
	return c.joinBy(ctx, in)
}

// joinBy joins a group with the invitation fetched from a link.
func (c *Groups) joinBy(ctx context.Context, in *groups.Invitation) (out View, err error) {
	err = c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.getOrNew(tx, in.Group)
		if err != nil {
			return err
		}
		link := membership.InvitationOf(in)
		usable, err := g.usable(link, unixms.Of(fx.Now))
		if usable {
			err = c.useLink(tx, fx, g, link)
		}
		out = c.viewGroup(tx, g)
		return err
	})
	if err != nil {
		return View{}, err
	}
	if in.Door && out.Status == Waiting {
		return c.awaitSelfJoin(ctx, in.Group)
	}
	return out, nil
}

// usable reports whether a link calls for an attempt. If it does not, the account is in the group or on its way there,
// or the error says why it cannot join.
func (g *group) usable(link membership.Invitation, now unixms.Time) (bool, error) {
	outdated := !link.Direct && g.record.Outdated(link) // of a public link, the log will show why it fails
	switch a := g.view.Attempt; {
	case g.Leaving:
		return false, errStillLeaving
	case g.state != nil: // this device may not have read the account's removal yet
		return link.Generation > g.state.Generation(), nil
	case g.lives() && (outdated || link.Expires <= now):
		return false, nil
	case link.Expires <= now:
		return false, fault.New(fault.NotFound, "join group", "the link has expired: ask for a new one").
			Because(reason.GroupLinkClosed)
	case outdated && g.view.Status == Invited:
		return false, errInvitedSinceLink
	case outdated, g.view.Status == Disbanded:
		return false, errOldLink
	case a != nil && a.Invitation.ID == link.ID:
		return link.Direct && a.NeedsAdmin, nil // a self-join may have become possible
	}
	return true, nil
}

func (c *Groups) useLink(tx *store.Tx, fx *core.Effects, g *group, link membership.Invitation) error {
	switch g.view.Status {
	case Returning: // the account may know no admin who is left
		if err := c.noteAdmin(g.ID, link.From); err != nil {
			return err
		}
		if g.awaitsWelcome() { // otherwise the first request is still to come
			c.scheduleReturn(tx, g, 0)
		}
	case Joined:
	default:
		g.Since = unixms.Of(fx.Now)
	}
	if _, err := c.begin(tx, g, link); err != nil {
		return err
	}
	return c.settle(tx, fx, g)
}

// updateJoin runs f and settles the group, unless the account no longer waits for the attempt.
func (w *worker) updateJoin(id membership.ID, f func(*store.Tx, *group) error) error {
	return w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || g.view.Attempt == nil || g.view.Attempt.ID != id {
			return orNoGroup(err)
		}
		if err := f(tx, g); err != nil {
			return err
		}
		return w.c.settle(tx, fx, g)
	})
}

// failJoin ends an attempt that nobody will grant.
func (w *worker) failJoin(a membership.Attempt, why string) error {
	return w.updateJoin(a.ID, func(_ *store.Tx, g *group) error {
		g.record.Fail(a.Invitation.ID, why)
		g.unshared = true
		return nil
	})
}

// stillDue returns the current facts of an attempt, and whether verb still applies to it. Unless this device has just
// begun the attempt, a sibling may have canceled or finished it, so their copies are applied first.
func (w *worker) stillDue(ctx context.Context, verb membership.Verb, a membership.Attempt) (membership.Attempt, bool,
	error) {
	if a.By == w.c.core.Keys.Device() && !a.Request.Stored {
		return a, true, nil
	}
	if err := w.c.hearFromDevices(ctx); err != nil {
		return a, false, err
	}
	due := false
	err := w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err == nil {
			id := a.ID
			a, due = g.due(verb)
			due = due && a.ID == id
		}
		return orNoGroup(err)
	})
	if err != nil {
		return a, false, core.WrapStoreError(err)
	}
	return a, due, nil
}

// joined installs the state with which an attempt has entered the group.
func (w *worker) joined(s *groups.State, log []envelope.Envelope) error {
	return w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err != nil {
			return orNoGroup(err)
		}
		me := s.Member(w.c.core.Me)
		if !w.c.enters(tx, g, s) {
			g.record.Grant(me.Joined, me.Sign, w.c.core.NowMS())
			return w.c.settle(tx, fx, g)
		}
		if err := w.c.enter(tx, fx, g, s, placeIn(log, s)); err != nil {
			return err
		}
		w.c.announceKeys(tx, g)
		if g.record.Attempts[me.Sign].Left {
			return tx.Err()
		}
		return w.c.introduce(tx, g)
	})
}

// openAttempt decodes the secrets of a join.
func openAttempt(a membership.Attempt) (*groups.Invitation, *groups.Keys, error) {
	in, err := groups.DecodeInvitation(a.Invitation.Secret)
	if err != nil {
		return nil, nil, err
	}
	keys, err := groups.UnmarshalKeys(a.Keys)
	return in, keys, err
}
