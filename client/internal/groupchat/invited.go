package groupchat

import (
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
	"github.com/starling-swarm/starling/internal/unixms"
)

// trust classifies the source of an invitation.
type trust bool

const (
	ofStranger trust = false
	ofTrusted  trust = true // the user or an approved contact
)

// invited applies an invitation that arrived at a time, and reports whether it is fresh. A duplicate is not, nor is
// one that predates the account's recorded status in the group.
func (c *Groups) invited(tx *store.Tx, in *groups.Invitation, raw []byte,
	by trust, at unixms.Time) (g *group, fresh bool, err error) {
	g, err = c.get(tx, in.Group)
	if errors.Is(err, fault.NotFound) {
		g, err = &group{Group: store.Group{ID: in.Group}}, nil
	}
	if err != nil {
		return nil, false, err
	}
	if err := c.strandWithoutKeys(tx, g, in); err != nil {
		return nil, false, err
	}
	s, told := c.membership(in.Group)
	switch {
	case g.state != nil && in.Bound && in.NotAfter > at && c.core.SuspectsRestore(tx) && c.supersedes(tx, g, in, by):
		// It may belong to a log without this membership, whose numbers say nothing about its age.
		g.Invitation = raw
		c.save(tx, g)
		return g, false, tx.Err()
	case in.NotAfter <= at || in.Generation < g.Past || Status(g.Status) == Disbanded,
		in.Bound && told && !follows(in, s),
		c.isVoid(in.Group, raw),
		c.adminsIgnore(in),
		g.state != nil && in.Generation <= g.state.Generation(),
		// The admins were already asked; only their invitations count.
		Status(g.Status) == Returning && by == ofStranger &&
			!slices.Contains(c.groupAdmins(g.ID), in.Inviter),
		!c.supersedes(tx, g, in, by):
		return g, false, nil
	case g.state != nil:
		// It arrived before the commit that removed this account, and is answered after that commit.
		g.Invitation = raw
		c.save(tx, g)
		return g, false, tx.Err()
	}
	g.Invitation, g.Name = raw, naming.Clean(in.Name)
	return g, true, nil
}

// adminsIgnore reports whether an invitation needs an admin and predates the end of the account's last membership. A
// join with it would wait forever.
func (c *Groups) adminsIgnore(in *groups.Invitation) bool {
	return !in.Door && uint64(in.Generation) < c.recordedPast(in.Group)
}

// follows reports whether an invitation is newer than the status s from the groups document. It compares log
// indexes because clocks differ; a current member is never invited.
func follows(in *groups.Invitation, s devicesync.Standing) bool {
	if s.Status == devicesync.GroupDeclined {
		return in.Serial != s.Joined
	}
	return in.HeadIndex >= s.Joined
}

// supersedes reports whether in replaces the group's stored invitation. Anyone who knows the group ID can
// forge one with any head, so it must neither cancel a join in progress nor displace another inviter's.
func (c *Groups) supersedes(tx *store.Tx, g *group, in *groups.Invitation, by trust) bool {
	if g.Invitation == nil {
		return true
	}
	old, err := groups.DecodeInvitation(g.Invitation)
	if err != nil || old.NotAfter <= c.core.NowMS() {
		return true
	}
	if g.selfJoining() && !old.Bound { // a self-join needs no answer
		return false
	}
	if old.Inviter != in.Inviter {
		if by == ofStranger {
			return Status(g.Status) != Waiting && Status(g.Status) != Invited &&
				(g.state == nil || !c.byContact(tx, g.Invitation))
		}
		if p, err := c.people.Get(tx, old.Inviter); err != nil || !p.Approved {
			return true
		}
	}
	return old.Serial != in.Serial && old.HeadIndex < in.HeadIndex
}

// applyInvitation applies a received invitation. One from an approved contact is accepted automatically, up
// to a rate limit; any other waits for the user.
func (c *Groups) applyInvitation(tx *store.Tx, fx *core.Effects, p people.Person, from ident.AccountID,
	raw []byte, storedAt unixms.Time) error {
	in, err := groups.DecodeInvitation(raw)
	if err != nil || from == c.core.Me || from != in.Inviter {
		return nil
	}
	g, fresh, err := c.invited(tx, in, raw, trust(p.Approved), c.core.NowMS())
	if err != nil || !fresh {
		return err
	}
	g.Since = min(storedAt, unixms.Of(fx.Now))
	c.changed(fx, g.ID)
	_, stranded := tx.GroupTask(g.ID, taskStranded)
	readmitted := stranded && slices.Contains(c.groupAdmins(g.ID), from)
	// A user who declined must confirm again.
	if g.Status != Declined &&
		(readmitted || p.Approved && (Status(g.Status) == Waiting || c.mayAutoJoin(tx, from, g.ID))) {
		if Status(g.Status) != Waiting {
			if err := c.groupInvited(tx, fx, g, in); err != nil {
				return err
			}
		}
		return c.askToJoin(tx, g, in)
	}
	if err := c.holdInvitation(tx, fx, g, in); err != nil {
		return err
	}
	// A device that was linked while the invitation was in transit cannot read it, and one that lacks the
	// certificates that this device has fetched may be unable to verify it. Other invitations are not passed on, so
	// that strangers cannot multiply their traffic.
	fetched := !p.Approved && p.CertsHead != 0
	if c.core.Keys.ManyDevices() && (c.reinvited(g) || fetched) {
		c.shareInvitation(tx, g)
	}
	return tx.Err()
}

// holdInvitation leaves a fresh invitation for the user to answer.
func (c *Groups) holdInvitation(tx *store.Tx, fx *core.Effects, g *group, in *groups.Invitation) error {
	told := Status(g.Status) == Invited
	if Status(g.Status) != Waiting { // a join in progress continues
		g.Status, g.Warning = string(Invited), ""
	}
	c.save(tx, g)
	if told { // one notice only, so that invitations cannot flood the conversation
		return tx.Err()
	}
	if err := c.groupInvited(tx, fx, g, in); err != nil {
		return err
	}
	return c.boundWaiting(tx, fx, g)
}

// answerLate applies an invitation that arrived before the commit that removed the account.
func (c *Groups) answerLate(tx *store.Tx, fx *core.Effects, g *group) error {
	raw := g.Invitation
	if raw == nil {
		return nil
	}
	g.Invitation = nil
	in, err := groups.DecodeInvitation(raw)
	if err != nil {
		return nil
	}
	p, err := c.people.Get(tx, in.Inviter)
	if err != nil {
		return nil // invalid account ID
	}
	return c.applyInvitation(tx, fx, p, in.Inviter, raw, unixms.Of(fx.Now))
}
