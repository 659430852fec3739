package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

// Deleted is the result of DeleteAccount.
type Deleted struct {
	// Remaining has the groups that this device could not leave, for lack of their keys. Their admins are told,
	// and remove the account.
	Remaining []Group
}

// DeleteAccount deletes the account for good, with the authority of its recovery phrase. It hands over the groups that
// it is the only admin of, ends its invitations and links, leaves all groups, releases its usernames, and stores a
// permanent mark that ends all of its devices. It then erases the mailbox, the history backup and the push registrations,
// and tells the contacts. They keep the messages that they have, as do the account's devices.
//
// After an error, call it again, also if [Account.Deleted] is set. It needs Run. Errors: Invalid (a mistyped phrase),
// Denied (another account's phrase, or this device was revoked), Unavailable.
func (c *Client) DeleteAccount(ctx context.Context, words string) (out Deleted, err error) {
	root, err := c.devices.RootOf(words)
	if err != nil {
		return out, err
	}
	defer root.Wipe()
	if c.Account().Behind { // members would not follow it to the groups that it hands over
		if err := c.devices.Reinstate(ctx, root); err != nil {
			return out, err
		}
	}
	if err := c.withdraw(ctx); err != nil && !c.core.Keys.Deleted() { // otherwise an earlier call has got that far
		return out, err
	}
	groups, err := c.Groups(ctx)
	if err != nil {
		return out, err
	}
	var admins []ident.AccountID
	for _, g := range groups {
		if g.Status == GroupReturning {
			out.Remaining, admins = append(out.Remaining, g), append(admins, g.Admins...)
		}
	}
	if err := c.EraseCopies(); err != nil { // an open file must not prevent the deletion
		c.core.Log.Warn("opened files not erased", "error", err)
	}
	return out, c.devices.Delete(ctx, root, admins)
}

// withdraw does the parts of a deletion that need the account's keys.
func (c *Client) withdraw(ctx context.Context) error {
	if err := c.core.Keys.CheckActive("delete account"); err != nil {
		return err
	}
	if err := c.syncMailboxes(ctx); err != nil {
		return err
	}
	if err := c.endAdmissions(ctx); err != nil {
		return err
	}
	groups, err := c.Groups(ctx)
	if err != nil {
		return err
	}
	for _, g := range groups {
		if err := c.withdrawFrom(ctx, g); err != nil {
			return fmt.Errorf("leave group %q: %w", g.Name, err)
		}
	}
	names, err := c.Usernames(ctx)
	if err != nil {
		return err
	}
	for _, n := range names {
		if n.State != UsernameHeld && n.State != UsernameTransferring {
			continue
		}
		// Denied: the operator has turned usernames off.
		if err := c.Username(n.Name).Release(ctx); err != nil && !core.IsGone(err) && !errors.Is(err, fault.Denied) {
			return err
		}
	}
	// An interrupted release is no longer listed, and no device could finish it after the deletion.
	if err := c.names.MaintainIfDue(ctx); err != nil && !core.IsGone(err) && !errors.Is(err, fault.Denied) {
		return err
	}
	ctx, stop := stall.WithTimeout(ctx, registrationsPatience)
	defer stop()
	if err := c.push.Register(ctx); err != nil { // the admins of the groups delete them too
		c.core.Log.Debug("push registrations not deleted", "error", err)
	}
	return nil
}

// registrationsPatience is the time for which a deletion waits for the end of the push registrations in its former groups.
const registrationsPatience = 10 * time.Second

// keysPatience is the time for which a deletion waits for the keys of a group. A sole admin gets them back within it.
const keysPatience = 90 * time.Second

// withdrawFrom leaves a group if this device has its keys, and leaves it an admin.
func (c *Client) withdrawFrom(ctx context.Context, g Group) error {
	h := c.Group(g.ID)
	if g.Status == GroupReturning {
		within, stop := context.WithDeadline(ctx, c.core.AddedAt().Time().Add(keysPatience))
		defer stop()
		if now, err := h.Wait(within, func(g Group) bool { return g.Status != GroupReturning }); err == nil {
			g = now
		}
	}
	switch g.Status {
	case GroupReturning:
		return ctx.Err()
	case GroupInvited, GroupWaiting:
		if err := h.Decline(ctx); !core.IsGone(err) {
			return err
		}
	case GroupJoined:
		// Only an admin can admit those who have yet to come. If the group stays stranded, they can continue it themselves.
		if g.Role == RoleAdmin && g.Stranded != nil && !c.groups.HasCompany(ctx, g.ID) {
			return nil
		}
		if g.Role == RoleAdmin {
			found, err := h.bequeath(ctx, g.Stranded != nil)
			if err != nil {
				return err
			}
			// The members that a take-over has invited need no admin to join, and can take over in their turn.
			if !found && c.groups.AwaitsMembers(g.ID) {
				return h.revokeOwnLinks(ctx)
			}
			if !found {
				return h.Disband(ctx)
			}
		}
		return h.Leave(ctx)
	}
	return nil
}

// followPatience is the time in which a member who is online follows a group to its successor.
const followPatience = 30 * time.Second

// bequeath is groupchat.Groups.Bequeath. It first continues a stranded group, and waits briefly for the first member of a successor.
func (g GroupHandle) bequeath(ctx context.Context, stranded bool) (found bool, err error) {
	if stranded {
		if err := g.TakeOver(ctx); err != nil && !errors.Is(err, fault.Exists) {
			return false, err
		}
	}
	if g.c.groups.AwaitsMembers(g.id) {
		within, stop := context.WithTimeout(ctx, followPatience)
		defer stop()
		followed := func(m GroupMember) bool { return m.Account != g.c.core.Me && m.Status == "member" }
		_, _ = g.Wait(within, func(now Group) bool { return slices.ContainsFunc(now.Members, followed) })
	}
	return g.c.groups.Bequeath(ctx, g.id)
}
