package admin

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// WantInvitations returns the changes that invite accounts.
func (c *Admin) WantInvitations(history uint16, accounts []ident.AccountID) ([]member.PendingChange, error) {
	return c.wantInvitations(c.Core.Keep(), history, accounts)
}

// WantStanding is WantInvitations for standing invitations.
func (c *Admin) WantStanding(history uint16, accounts []ident.AccountID) ([]member.PendingChange, error) {
	return c.wantInvitations(member.StandingLife, history, accounts)
}

func (c *Admin) wantInvitations(life time.Duration, history uint16, accounts []ident.AccountID) (out []member.PendingChange,
	err error) {
	for some := range slices.Chunk(accounts, groups.MaxGuests) {
		ch, seed, err := groups.NewBoundInvite(rand.Reader, c.Core.Net.Now().Add(life), history, some)
		if err != nil {
			return nil, err
		}
		w := member.WantChange(ch)
		plain := seed.Reveal()
		w.Seed = plain[:]
		out = append(out, w)
	}
	return out, nil
}

// reinvite renews the open invitations that other devices of this account made and that are not known to have
// arrived. Only the device that made an invitation can send it, and one of them is gone. Standing invitations stay:
// their guests ask if they have none, and a new one would lose them the keys of earlier generations.
func (c *Admin) reinvite(ctx context.Context, e store.GroupTask) error {
	fctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := c.CatchUp(fctx, e.Group); err != nil {
		return err
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		member.TaskReinvite.Drop(tx, g.ID)
		if !g.Admin() {
			return tx.Err()
		}
		if g.Joined() > 1 { // the device that is gone may have been the one that watched for members who know no admin
			c.WatchMembers(tx, g)
			c.CheckRecoveriesSoon(tx, g)
		}
		for _, in := range g.State.Invites() {
			if in.By != c.Core.Me || in.NotAfter <= c.Core.NowMS() || c.Standing(in.NotAfter) {
				continue
			}
			unsent := slices.DeleteFunc(in.Accounts(), func(id ident.AccountID) bool {
				return member.NotedReach(tx, g.ID, in.Serial, id) != "" || member.HasPendingChange(tx, g.ID, id)
			})
			all, err := c.WantInvitations(in.ShareDays, unsent)
			if err != nil {
				return err
			}
			for _, w := range all {
				if _, err := c.QueuePending(tx, g.ID, w); err != nil {
					return err
				}
			}
		}
		return tx.Err()
	})
}

// invite acts on a committed invitation: it stores the link's seed or sends the invitation to the invitees.
func (c *Admin) invite(tx *store.Tx, fx *core.Effects, g *member.Group, invite groups.Invite,
	seed private.Key) error {
	if len(invite.For) == 0 {
		if _, err := g.State.Invitation(invite.Serial, seed); err != nil {
			c.Core.Log.Debug("invitation expired before it was sent", "error", err)
			return nil
		}
		tx.AddGroupLink(g.ID, store.GroupLink{Serial: invite.Serial, Seed: seed})
		return tx.Err()
	}
	for _, id := range invite.Accounts() {
		in, err := g.State.Invitation(invite.Serial, invite.SeedFor(seed, id))
		if err != nil {
			c.Core.Log.Debug("invitation expired before it was sent", "error", err)
			continue
		}
		if err := c.sendInvitation(tx, fx, id, in); err != nil {
			return err
		}
		if err := c.NoteReach(tx, fx, g, id, member.ReachQueued); err != nil {
			return err
		}
	}
	return tx.Err()
}

// sendInvitation queues an invitation for delivery to an account.
func (c *Admin) sendInvitation(tx *store.Tx, fx *core.Effects, to ident.AccountID,
	in *groups.Invitation) error {
	p, err := c.People.Get(tx, to)
	if err != nil {
		return nil // invalid account ID
	}
	b := &bodyv1.Body{Kind: &bodyv1.Body_GroupInvitation{GroupInvitation: &bodyv1.GroupInvitation{
		GroupId: in.Group[:], Name: in.Name, Invitation: in.Encode(),
		Predecessor: c.predecessorFor(tx, in.Group, to)}}}
	if c.Standing(in.NotAfter) {
		b.GetGroupInvitation().Succession = c.pointerTo(tx, in.Group)
	}
	c.People.AttachProfile(tx, &p, b)
	body, err := proto.Marshal(b)
	if err != nil {
		return fault.Wrap(fault.Internal, "encode invitation", err)
	}
	delivery := store.Delivery{Kind: store.DeliveryReceipt, Peer: to.Key(), SentAt: unixms.Of(fx.Now), Body: body,
		Due: unixms.Of(fx.Now), Message: member.InvitationID(in.Group, in.Serial, to)}
	if c.Proposed(tx, in.Group) { // see ReleaseInvitations
		delivery.Due = store.Held
		successor.TaskDeposit.For(to).SetNote(tx, in.Group, store.Held, successor.Deposit{For: to, Invitation: in.Encode()})
	}
	tx.AddDelivery(&delivery)
	c.People.Save(tx, p)
	fx.Kick(to)
	return tx.Err()
}

// predecessorFor returns the welcome with which an invitee checks a take-over that has no record, or nil.
func (c *Admin) predecessorFor(tx *store.Tx, id ident.GroupID, invitee ident.AccountID) []byte {
	earlier, ok := c.Linked(tx, devicesync.GroupPredecessor, id)
	if !ok {
		return nil
	}
	old, err := c.Get(tx, earlier)
	if err != nil || old.State == nil || old.State.Member(invitee) == nil {
		return nil
	}
	return old.State.Welcome()
}
