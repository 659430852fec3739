package groupchat

import (
	"math"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// maxWaiting limits the groups with an unanswered invitation, separately for approved contacts and for strangers.
// The oldest is dropped, since anyone can invent groups.
const maxWaiting = 64

const (
	// maxDrawn is the number of invitations from one approved contact that are accepted automatically within drawnFor.
	// Further ones wait for the user.
	maxDrawn = 16
	drawnFor = 7 * groupDay
)

// An answerer identifies the party that accepts an invitation.
type answerer int

const (
	byDefault    answerer = iota // the device if it is from an approved contact, up to a rate limit; otherwise the user
	byUser                       // the user, whoever it is from
	bySuccession                 // the device, because it continues a group of the account
)

// applyInvitation applies an invitation that came as a message.
func (c *Groups) applyInvitation(tx *store.Tx, fx *core.Effects, from people.Person, in *groups.Invitation,
	storedAt unixms.Time, answer answerer) error {
	if in.NotAfter <= c.core.NowMS() {
		return nil
	}
	g, err := c.getOrNew(tx, in.Group)
	if err != nil {
		return err
	}
	o := c.offerOf(tx, in, min(storedAt, unixms.Of(fx.Now)))
	_, repeated := g.record.Offers[o.ID]
	c.suspectUndoneTerm(tx, g, o)
	switch a := g.view.Attempt; {
	case answer != byDefault:
		o.Automatic = answer == bySuccession
	case a != nil: // the user wants to join
		o.Automatic = from.Approved || a.Invitation.From == o.From
	case from.Approved && !repeated && g.view.Status != Disbanded:
		o.Automatic = c.mayAutoJoin(tx, o.From, g.ID)
	}
	g.record.Receive(o)
	c.readTerm(tx, g) // a sibling may have declined it
	// A device that was linked while the invitation was in transit cannot read it, and one that lacks the certificates
	// that this device has fetched may be unable to verify it. Other invitations are not passed on, so that strangers
	// cannot multiply their traffic.
	fetched := !from.Approved && from.CertsHead != 0
	g.unshared = !repeated && (fetched || o.ByAdmin || from.Approved && g.record.Term.Phase == membership.TermOpen)
	return c.settle(tx, fx, g)
}

// offerOf returns the offer of an invitation that arrived at a time.
func (c *Groups) offerOf(tx *store.Tx, in *groups.Invitation, at unixms.Time) membership.Offer {
	p, err := c.people.Get(tx, in.Inviter)
	return membership.Offer{Invitation: membership.InvitationOf(in), At: at, ByContact: err == nil && p.Approved,
		ByAdmin: slices.Contains(c.groupAdmins(in.Group), in.Inviter)}
}

// unpackOffer parses arrival u64 | invitation, as earlier releases share and store an unanswered invitation.
func (c *Groups) unpackOffer(tx *store.Tx, id ident.GroupID, packed []byte) (r membership.Record) {
	s := cryptobyte.String(packed)
	var at uint64
	if !s.ReadUint64(&at) || at > math.MaxInt64 {
		return r
	}
	if in, err := groups.DecodeInvitation(s); err == nil && in.Group == id {
		r.Receive(c.offerOf(tx, in, unixms.Time(at)))
	}
	return r
}

// mayAutoJoin reports whether an approved contact's invitation may be accepted automatically, and counts it.
func (c *Groups) mayAutoJoin(tx *store.Tx, from ident.AccountID, id ident.GroupID) bool {
	marker, drawn := markerDrawn.For(from), 0
	for _, e := range tx.GroupTasks() {
		if e.Kind == marker.Kind && e.Group != id {
			drawn++
		}
	}
	if drawn >= maxDrawn {
		return false
	}
	marker.Set(tx, id, c.after(drawnFor))
	return true
}

// boundOffers drops the oldest invitations beyond maxWaiting in the class (contact or stranger) of the invitation to
// came, which it keeps.
func (c *Groups) boundOffers(tx *store.Tx, fx *core.Effects, came *group) error {
	held := 1
	for g := range c.stored(tx) {
		if g.ID == came.ID || g.view.Status != Invited || g.view.Offer.ByContact != came.view.Offer.ByContact {
			continue
		}
		held++
		if held <= maxWaiting {
			continue
		}
		g.record.Drop(func(membership.Offer) bool { return true })
		if err := c.settle(tx, fx, g); err != nil {
			return err
		}
	}
	return tx.Err()
}

// blocked reports whether an offer was sent while its sender was blocked.
func (c *Groups) blocked(o membership.Offer) bool {
	block := c.people.Block(o.From)
	return block.Cuts() && block.Covers(o.At)
}

// DropBlocked drops the unanswered invitations that an account sent while another device had blocked it.
func (c *Groups) DropBlocked(tx *store.Tx, fx *core.Effects, from ident.AccountID) error {
	if !c.people.Block(from).Cuts() {
		return nil
	}
	for g := range c.stored(tx) {
		g.record.Drop(c.blocked)
		if err := c.settle(tx, fx, g); err != nil {
			return err
		}
	}
	return tx.Err()
}
