package groupchat

import (
	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// invite acts on a committed invitation: it stores the link's seed or sends the invitation to the invitees.
func (c *Groups) invite(tx *store.Tx, fx *core.Effects, g *group, invite groups.Invite,
	seed private.Key) error {
	if len(invite.For) == 0 {
		if _, err := g.state.Invitation(invite.Serial, seed); err != nil {
			c.core.Log.Debug("invitation expired before it was sent", "error", err)
			return nil
		}
		tx.AddGroupLink(g.ID, store.GroupLink{Serial: invite.Serial, Seed: seed})
		return tx.Err()
	}
	for _, id := range invite.Accounts() {
		in, err := g.state.Invitation(invite.Serial, invite.SeedFor(seed, id))
		if err != nil {
			c.core.Log.Debug("invitation expired before it was sent", "error", err)
			continue
		}
		if err := c.sendInvitation(tx, fx, id, in); err != nil {
			return err
		}
	}
	return tx.Err()
}

// sendInvitation queues an invitation for delivery to an account.
func (c *Groups) sendInvitation(tx *store.Tx, fx *core.Effects, to ident.AccountID,
	in *groups.Invitation) error {
	p, err := c.people.Get(tx, to)
	if err != nil {
		return nil // invalid account ID
	}
	b := &bodyv1.Body{Kind: &bodyv1.Body_GroupInvitation{GroupInvitation: &bodyv1.GroupInvitation{
		GroupId: in.Group[:], Name: in.Name, Invitation: in.Encode()}}}
	c.people.AttachProfile(tx, &p, b)
	body, err := proto.Marshal(b)
	if err != nil {
		return fault.Wrap(fault.Internal, "encode invitation", err)
	}
	leg := store.Delivery{Kind: store.DeliveryReceipt, Peer: to.Key(), SentAt: unixms.Of(fx.Now), Body: body,
		Due: unixms.Of(fx.Now), Message: invitationID(in.Group, in.Serial, to)}
	tx.AddDelivery(&leg)
	c.people.Save(tx, p)
	fx.Kick(to)
	return tx.Err()
}
