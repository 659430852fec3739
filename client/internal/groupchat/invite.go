package groupchat

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// wantInvitations returns the changes that invite accounts.
func (c *Groups) wantInvitations(history uint16, accounts []ident.AccountID) (out []pendingChange, err error) {
	for some := range slices.Chunk(accounts, groups.MaxGuests) {
		ch, seed, err := groups.NewBoundInvite(rand.Reader, c.core.Net.Now().Add(c.core.Keep()), history, some)
		if err != nil {
			return nil, err
		}
		w := wantChange(ch)
		plain := seed.Reveal()
		w.Seed = plain[:]
		out = append(out, w)
	}
	return out, nil
}

// reinviteAfter is how long after the loss of a device its invitations are renewed. Until then, joins and
// receipts can show that they were sent.
const reinviteAfter = 2 * time.Minute

// reinvite renews the open invitations that other devices of this account made and that are not known to have
// arrived. Only the device that made an invitation can send it, and one of them is gone.
func (c *Groups) reinvite(ctx context.Context, e store.GroupTask) error {
	fctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	if err := c.catchUp(fctx, e.Group); err != nil {
		return err
	}
	return c.task(e, func(tx *store.Tx, g *group) error {
		taskReinvite.Drop(tx, g.ID)
		if !g.admin() {
			return tx.Err()
		}
		for _, in := range g.state.Invites() {
			if in.By != c.core.Me || in.NotAfter <= c.core.NowMS() {
				continue
			}
			unsent := slices.DeleteFunc(in.Accounts(), func(id ident.AccountID) bool {
				return notedReach(tx, g.ID, in.Serial, id) != "" || hasPendingChange(tx, g.ID, id)
			})
			all, err := c.wantInvitations(in.ShareDays, unsent)
			if err != nil {
				return err
			}
			for _, w := range all {
				if _, err := c.queuePending(tx, g.ID, w); err != nil {
					return err
				}
			}
		}
		return tx.Err()
	})
}

// hasPendingChange reports whether a queued change concerns an account, such as one that withdraws its
// invitation.
func hasPendingChange(tx *store.Tx, id ident.GroupID, who ident.AccountID) bool {
	return slices.ContainsFunc(tx.GroupChanges(id), func(row store.GroupChange) bool {
		about, _ := concern(&row)
		return slices.Contains(about, string(who[:]))
	})
}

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
		if err := c.noteReach(tx, fx, g, id, ReachQueued); err != nil {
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
		GroupId: in.Group[:], Name: in.Name, Invitation: in.Encode(),
		Predecessor: c.predecessorFor(tx, in.Group, to)}}}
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
