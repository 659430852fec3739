package groupchat

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

// A join by link replaces the group's unanswered invitation, which the account's other devices still show. The
// device keeps it in reserve, and offers it again if the link fails.

// reserveInvitation stores a copy of a group's unanswered invitation, if it has one.
func (c *Groups) reserveInvitation(tx *store.Tx, id ident.GroupID) {
	g, err := c.get(tx, id)
	if err == nil && Status(g.Status) == Invited {
		tx.SetGroupTask(store.GroupTask{Group: id, Kind: taskReserve, Due: store.Held, Note: g.packInvitation()})
	}
}

// reservedInvitation returns the packed invitation that g's pending join by link has replaced, or nil.
func reservedInvitation(tx *store.Tx, g *group) []byte {
	in, err := groups.DecodeInvitation(g.Invitation)
	if err != nil || in.Bound {
		return nil
	}
	reserve, _ := tx.GroupTask(g.ID, taskReserve)
	return reserve.Note
}
