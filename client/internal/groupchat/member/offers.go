package member

import (
	"math"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// maxWaiting limits the groups with an unanswered invitation, separately for approved contacts and for strangers.
// The oldest is dropped, since anyone can invent groups.
const maxWaiting = 64

// OfferOf returns the offer of an invitation that arrived at a time.
func (c *Engine) OfferOf(tx *store.Tx, in *groups.Invitation, at unixms.Time) membership.Offer {
	p, err := c.People.Get(tx, in.Inviter)
	return membership.Offer{Invitation: membership.InvitationOf(in), At: at, ByContact: err == nil && p.Approved,
		ByAdmin: slices.Contains(c.Admins(tx, in.Group), in.Inviter)}
}

// boundOffers drops the oldest invitations beyond maxWaiting in the class (contact or stranger) of the invitation to
// came, which it keeps.
func (c *Engine) boundOffers(tx *store.Tx, fx *core.Effects, came *Group) error {
	held := 1
	for g := range c.Stored(tx) {
		if g.ID == came.ID || g.View.Status != membership.Invited || g.View.Offer.ByContact != came.View.Offer.ByContact {
			continue
		}
		held++
		if held <= maxWaiting {
			continue
		}
		g.Record.Drop(func(membership.Offer) bool { return true })
		if err := c.Settle(tx, fx, g); err != nil {
			return err
		}
	}
	return tx.Err()
}

// Blocked reports whether an offer was sent while its sender was blocked.
func (c *Engine) Blocked(tx *store.Tx, o membership.Offer) bool {
	block := c.People.Block(tx, o.From)
	return block.Cuts() && block.Covers(o.At)
}

// unpackOffer parses arrival u64 | invitation, the form of an unanswered invitation in waiting mail and in schema 30.
func (c *Engine) unpackOffer(tx *store.Tx, id ident.GroupID, packed []byte) (r membership.Record) {
	s := cryptobyte.String(packed)
	var at uint64
	if !s.ReadUint64(&at) || at > math.MaxInt64 {
		return r
	}
	if in, err := groups.DecodeInvitation(s); err == nil && in.Group == id {
		r.Receive(c.OfferOf(tx, in, unixms.Time(at)))
	}
	return r
}
