package view

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// reach returns the delivery state of an account's open invitation.
func (c *Viewer) reach(tx *store.Tx, g *member.Group, id ident.AccountID) member.Reach {
	in := g.OpenInvite(id)
	if in == nil {
		return ""
	}
	known := member.NotedReach(tx, g.ID, in.Serial, id)
	switch {
	case known == member.ReachDeclined, known == member.ReachFailed:
		return known
	case in.NotAfter < c.Core.NowMS():
		return member.ReachFailed
	case known == member.ReachDelivered:
		return known
	case tx.DeliveryPending(id.Key(), member.InvitationID(g.ID, in.Serial, id)):
		return member.ReachQueued
	case recoveredSince(tx, id, in.NotAfter.Add(-c.Core.Keep())): // the new device cannot decrypt it
		return member.ReachFailed
	}
	return member.ReachSent
}

// recoveredSince reports whether an account is known to have been recovered after t.
func recoveredSince(tx *store.Tx, id ident.AccountID, t unixms.Time) bool {
	return slices.ContainsFunc(tx.PeerEvents(id), func(e store.PeerEvent) bool { return e.Kind == "recovered" && e.At > t })
}
