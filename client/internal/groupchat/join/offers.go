package join

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// maxDrawn is the number of invitations from one approved contact that are accepted automatically within drawnFor.
	// Further ones wait for the user.
	maxDrawn = 16
	drawnFor = 7 * member.Day
)

// An answerer identifies the party that accepts an invitation.
type answerer int

const (
	ByDefault    answerer = iota // the device if it is from an approved contact, up to a rate limit; otherwise the user
	ByUser                       // the user, whoever it is from
	BySuccession                 // the device, because it continues a group of the account
)

// ApplyInvitation applies an invitation that came as a message.
func (c *Joiner) ApplyInvitation(tx *store.Tx, fx *core.Effects, from people.Person, in *groups.Invitation,
	storedAt unixms.Time, answer answerer) error {
	if in.NotAfter <= c.Core.NowMS() {
		return nil
	}
	g, err := c.GetOrNew(tx, in.Group)
	if err != nil {
		return err
	}
	o := c.OfferOf(tx, in, min(storedAt, unixms.Of(fx.Now)))
	_, repeated := g.Record.Offers[o.ID]
	c.suspectUndoneTerm(tx, g, o)
	switch a := g.View.Attempt; {
	case answer != ByDefault:
		o.Automatic = answer == BySuccession
		o.ByAdmin = o.ByAdmin || o.Automatic
	case a != nil: // the user wants to join
		o.Automatic = from.Approved || a.Invitation.From == o.From
	case from.Approved && !repeated && g.View.Status != membership.Disbanded:
		o.Automatic = c.mayAutoJoin(tx, o.From, g.ID)
	}
	g.Record.Receive(o)
	c.ReadTerm(tx, g) // a sibling may have declined it
	// A device that was linked while the invitation was in transit cannot read it, and one that lacks the certificates
	// that this device has fetched may be unable to verify it. Other invitations are not passed on, so that strangers
	// cannot multiply their traffic.
	fetched := !from.Approved && from.CertsHead != 0
	byContactInTerm := from.Approved && g.Record.Term.Phase == membership.TermOpen
	g.Unshared = !repeated && (fetched || o.ByAdmin || byContactInTerm)
	return c.Settle(tx, fx, g)
}

// mayAutoJoin reports whether an approved contact's invitation may be accepted automatically, and counts it.
func (c *Joiner) mayAutoJoin(tx *store.Tx, from ident.AccountID, id ident.GroupID) bool {
	marker, drawn := markerDrawn.For(from), 0
	for _, e := range tx.GroupTasks() {
		if e.Kind == marker.Kind && e.Group != id {
			drawn++
		}
	}
	if drawn >= maxDrawn {
		return false
	}
	marker.Set(tx, id, c.After(drawnFor))
	return true
}

// DropBlocked drops the unanswered invitations that an account sent while another device had blocked it.
func (c *Joiner) DropBlocked(tx *store.Tx, fx *core.Effects, from ident.AccountID) error {
	if !c.People.Block(tx, from).Cuts() {
		return nil
	}
	for g := range c.Stored(tx) {
		g.Record.Drop(func(o membership.Offer) bool { return c.Blocked(tx, o) })
		if err := c.Settle(tx, fx, g); err != nil {
			return err
		}
	}
	return tx.Err()
}

// DropLateOffers drops the unanswered invitations that a removed device has sent in a stranger's name.
func (c *Joiner) DropLateOffers(tx *store.Tx, fx *core.Effects, from ident.AccountID, deadline unixms.Time) error {
	for g := range c.Stored(tx) {
		if g.View.Status != membership.Invited {
			continue
		}
		g.Record.Drop(func(o membership.Offer) bool { return o.From == from && o.At > deadline })
		if err := c.SettleAndShare(tx, fx, g); err != nil {
			return err
		}
	}
	return tx.Err()
}

// suspectUndoneTerm handles an invitation that seems older than the account's membership, but may belong to a log in
// which a restore has undone that. A device with keys compares the logs. One without has only the word of an admin.
func (c *Joiner) suspectUndoneTerm(tx *store.Tx, g *member.Group, o membership.Offer) {
	if !o.Personal || !c.Core.SuspectsRestore(tx) {
		return
	}
	c.CompareSoon(tx, g)
	// The margin allows for clocks: the invitation with which the account joined may be sent again too.
	later := o.Expires.Add(-c.Core.Keep()).Sub(c.Core.Millis(tx, devicesync.GroupJoinedAt, string(g.ID[:]))) >= time.Minute
	if g.View.Status == membership.Returning && o.ByAdmin && later && g.Record.Outdated(o.Invitation) {
		g.Record.Undo(g.Record.Term.Joined)
	}
}
