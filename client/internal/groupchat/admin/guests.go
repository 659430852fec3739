package admin

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A standing guest that lacks its invitation asks like a member that has lost its keys. An admin's device then adds it.

// isSuccessor reports whether g continues another group.
func (c *Admin) isSuccessor(tx *store.Tx, g *member.Group) bool {
	_, ok := c.Linked(tx, devicesync.GroupPredecessor, g.ID)
	return ok || len(c.StandingGuests(g.State)) > 0
}

// AwaitsMembers reports whether members of a group's predecessor have yet to join it.
func (c *Admin) AwaitsMembers(id ident.GroupID) (awaits bool) {
	_ = c.Core.View(func(tx *store.Tx) error { // the caller's next transaction reports a failure
		g, err := c.GetNewest(tx, id)
		awaits = err == nil && g.State != nil && len(c.StandingGuests(g.State)) > 0
		return nil
	})
	return awaits
}

// pointerTo returns the pointer to the record of the take-over that led to a group, or nil.
func (c *Admin) pointerTo(tx *store.Tx, id ident.GroupID) []byte {
	pointer, _ := c.Core.Docs(tx).Get(devicesync.GroupPointer, string(id[:]))
	return pointer
}

// ReleaseInvitations sends and deposits the invitations to a successor that were held until its record was stored. Members would
// otherwise follow them even if the take-over came to nothing. A guest without one gets a reminder.
func (c *Admin) ReleaseInvitations(tx *store.Tx, fx *core.Effects, g *member.Group) error {
	for _, in := range g.State.Invites() {
		for _, id := range in.Accounts() {
			released := tx.ReleaseDeliveries(member.InvitationID(g.ID, in.Serial, id), store.DeliveryReceipt, c.Core.NowMS())
			if released && !c.People.Blocked(tx, id) { // only a reminder passes a block
				fx.Kick(id)
			} else if err := c.sendReminder(tx, g, id); err != nil {
				return err
			}
			successor.TaskDeposit.For(id).Hasten(tx, g.ID, c.Core.NowMS())
		}
	}
	return tx.Err()
}

// DropInvitations drops the invitations that ReleaseInvitations would send.
func DropInvitations(tx *store.Tx, g *member.Group) {
	for _, in := range g.State.Invites() {
		for _, id := range in.Accounts() {
			tx.DropHeld(member.InvitationID(g.ID, in.Serial, id))
			successor.TaskDeposit.For(id).Drop(tx, g.ID)
		}
	}
}

// invitationPatience is the time that a guest gets to join with an invitation that was still queued when it asked.
const invitationPatience = 20 * time.Second

// invitationFirst sends the queued invitation of a guest that has asked, and returns when to grant the request instead,
// or 0. The invitation opens more earlier messages than this device has keys for.
func (c *Admin) invitationFirst(tx *store.Tx, fx *core.Effects, ask store.GroupAsk) unixms.Time {
	g, err := c.Get(tx, ask.Group)
	if err != nil {
		return 0
	}
	in := c.StandingInvite(g, ask.Account)
	if in == nil || !tx.DeliveryPending(ask.Account.Key(), member.InvitationID(g.ID, in.Serial, ask.Account)) {
		return 0
	}
	c.Outbox.RetryAll(tx, ask.Account.Key(), c.Core.NowMS())
	fx.Kick(ask.Account)
	return c.After(invitationPatience)
}

// grantToGuest lets a standing guest read the group from its last recovery on, or as far back as possible.
func (c *Admin) grantToGuest(tx *store.Tx, g *member.Group, id ident.AccountID) {
	since := c.Core.Net.Now().Add(-member.MaxHistory * member.Day)
	if at := c.knownRecovery(tx, id); at.After(since) {
		since = at
	}
	grantSince(tx, g, &groups.Member{Account: id}, since)
}

// knownRecovery returns the date of an account's last known recovery, or the zero time. Its author controls that date.
func (c *Admin) knownRecovery(tx *store.Tx, id ident.AccountID) time.Time {
	chain, _, _ := c.Chain(tx, id) // without a chain nothing is known
	if chain == nil || chain.First().Kind != account.CertRecover {
		return time.Time{}
	}
	return chain.First().Created.Time()
}

// shutOutGuest replaces the standing invitation of an account that was recovered since it was made, and starts a
// generation. A lost device may have the invitation. Nobody gets the new one: the guest has to ask.
func (c *Admin) shutOutGuest(tx *store.Tx, g *member.Group, id ident.AccountID, recovered time.Time) error {
	in := c.StandingInvite(g, id)
	if in == nil || !g.Admin() || member.HasPendingChange(tx, g.ID, id) {
		return tx.Err()
	}
	if !recovered.After(member.InvitedAt(in)) || recovered.After(c.Core.Net.Now()) {
		return tx.Err()
	}
	changes, err := c.WantStanding(in.ShareDays, []ident.AccountID{id})
	if err != nil {
		return err
	}
	changes[0].Seed, changes[0].IfInvited = nil, true
	return c.queueWithRekey(tx, g, changes[0])
}

// withdrawGuest ends a standing invitation that will never be used.
func (c *Admin) withdrawGuest(tx *store.Tx, g *member.Group, id ident.AccountID) error {
	if member.HasPendingChange(tx, g.ID, id) {
		return tx.Err()
	}
	return c.queueWithRekey(tx, g, member.WantChange(groups.Change{Kind: groups.KindRevokeInvite,
		Accounts: []ident.AccountID{id}}))
}

// queueWithRekey queues a change that ends an invitation, whose holder has the current generation's keys.
func (c *Admin) queueWithRekey(tx *store.Tx, g *member.Group, change member.PendingChange) error {
	if _, err := c.QueuePending(tx, g.ID, change); err != nil {
		return err
	}
	_, err := c.QueuePending(tx, g.ID, member.WantChange(groups.Change{Kind: groups.KindRekey}))
	return err
}

// stillInvited returns ch, which concerns one guest. Errors: Exists (it has joined, or its invitation was withdrawn).
func stillInvited(s *groups.State, ch groups.Change) (groups.Change, error) {
	invited := s.Invited()
	for _, id := range member.AccountsOf(&ch) {
		if !slices.Contains(invited, id) {
			return ch, fault.New(fault.Exists, "change group", "%s is no longer invited", core.Short(id))
		}
	}
	return ch, nil
}
