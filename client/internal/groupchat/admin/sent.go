package admin

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// The delivery state of an invitation is stored in a marker task for the invitee. Each of the inviter's
// devices tracks it independently: all of them receive the receipts and answers, and the message ID is
// derived from the invitation.

// InvitationsDelivered applies a delivery receipt to invitations and returns the other message IDs.
func (c *Admin) InvitationsDelivered(tx *store.Tx, fx *core.Effects, by ident.AccountID,
	ids [][]byte) (rest [][]byte) {
	open := c.invitationsTo(tx, by)
	for _, b := range ids {
		g := open[ident.MessageID(b)]
		if g == nil || c.NoteReach(tx, fx, g, by, member.ReachDelivered) != nil {
			rest = append(rest, b)
		}
	}
	return rest
}

// InvitationLost marks an invitation as failed if the undeliverable message id carried one.
func (c *Admin) InvitationLost(tx *store.Tx, fx *core.Effects, to ident.AccountID,
	id ident.MessageID) error {
	if g := c.invitationsTo(tx, to)[id]; g != nil {
		return c.NoteReach(tx, fx, g, to, member.ReachFailed)
	}
	return tx.Err()
}

// invitationsTo returns the groups with an open invitation for an account, keyed by invitation message ID.
func (c *Admin) invitationsTo(tx *store.Tx, who ident.AccountID) map[ident.MessageID]*member.Group {
	open := map[ident.MessageID]*member.Group{}
	for _, id := range tx.GroupIDs() {
		g, err := c.Get(tx, id)
		if err != nil {
			continue
		}
		if in := g.OpenInvite(who); in != nil {
			open[member.InvitationID(id, in.Serial, who)] = g
		}
	}
	return open
}
