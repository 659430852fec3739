package join

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A device that lacks the keys of a member first asks the account's other devices. If none answers, as after a recovery
// from the phrase, the only admin rejoins by itself (comeback.go). Any other member sends direct messages to the admins
// listed in the groups document. An admin's device removes the account, adds it again with new keys, and sends a welcome
// that locates its slot (package admin). An admin must grant any higher role again.

const (
	// returnAgain is the interval at which an account asks the admins.
	returnAgain = 24 * time.Hour
	// maxWelcomes limits the pending welcomes per group.
	maxWelcomes = 8
	// maxReminders limits the accounts that a device asks only on their own word.
	maxReminders = 8
)

// askDevices asks the account's other devices for a group's keys. If none responds, the account rejoins with
// its spare keys if it has any, and otherwise asks the admins.
func (c *Joiner) askDevices(_ context.Context, e store.GroupTask) error {
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		member.TaskAsk.Drop(tx, e.Group)
		if _, seeks := g.Due(membership.SeekKeys); !seeks {
			return tx.Err()
		}
		spare := len(c.Spares(tx, e.Group)) > 0
		wait := c.Core.Tunables.GroupAlone
		switch {
		case c.Core.Keys.ManyDevices():
			wait = c.Core.Tunables.GroupPatience
			c.addKeyRequest(tx, e.Group)
		case spare, c.RecoveredAlone():
			wait = 0 // a lost device keeps its access until then
		}
		c.scheduleRejoin(tx, g, wait)
		return tx.Err()
	})
}

// stopAwaitingDevices shortens the wait that askDevices began, after the account's other devices were removed.
func (c *Joiner) stopAwaitingDevices(tx *store.Tx, id ident.GroupID) {
	by := c.After(c.Core.Tunables.GroupAlone)
	member.TaskSpare.Hasten(tx, id, by)
	member.TaskReturn.Hasten(tx, id, by)
}

// addKeyRequest queues a request to the account's other devices for a group's keys.
func (c *Joiner) addKeyRequest(tx *store.Tx, id ident.GroupID) {
	c.AddGroupCopy(tx, account.GroupCopy{Kind: account.GroupAsk, Group: id})
}

// addressees returns the admins that the groups document lists, and the senders of reminders.
func (c *Joiner) addressees(tx *store.Tx, id ident.GroupID) []ident.AccountID {
	all := c.Admins(tx, id)
	noted, _ := markerReminders.Note(tx, id)
	for _, from := range noted.From {
		if !slices.Contains(all, from) {
			all = append(all, from)
		}
	}
	return all
}

// ApplyReminder makes an account that lacks a group's keys ask the sender of a reminder for them. Any former member can
// send one, so the sender gets a request and can answer with a welcome, which the log confirms, or with a refusal
// that it proves.
func (c *Joiner) ApplyReminder(tx *store.Tx, g *member.Group, from ident.AccountID) {
	if g.State != nil || !g.Lives() || slices.Contains(c.addressees(tx, g.ID), from) || !c.Inbox.MayAnswer(tx, from) {
		return
	}
	noted, _ := markerReminders.Note(tx, g.ID)
	earlier := noted.From[:min(len(noted.From), maxReminders-1)]
	noted.From = append([]ident.AccountID{from}, earlier...)
	markerReminders.SetNote(tx, g.ID, store.Held, noted)
	if _, seeks := g.Due(membership.SeekKeys); seeks && g.AwaitsWelcome() { // otherwise the first request is still to come
		c.scheduleReturn(tx, g, 0)
	}
}

// askAdmins sends a rejoin request to every known admin.
func (c *Joiner) askAdmins(ctx context.Context, e store.GroupTask) error {
	// A clock that is ahead would replace the keys of the last request, and postpone the next.
	if err := c.Core.WaitOnline(ctx); err != nil {
		return err
	}
	// Another device may have rejoined while this one was offline, or an admin may have granted a join. The request
	// would replace those keys.
	if err := c.HearFromDevices(ctx); err != nil {
		return err
	}
	waiting := c.ApplyHandovers(ctx)
	if err := waiting[e.Group]; err != nil {
		return err
	}
	box, err := c.Mailbox(e.Group)
	if err == nil {
		err = c.NewWorker(box).lookForKnown(ctx)
	}
	if err != nil { // a forged invitation can make it fail indefinitely
		c.Core.Log.Debug("log not searched for an admission", "error", err)
	}
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		member.TaskReturn.Drop(tx, e.Group)
		if _, seeks := g.Due(membership.SeekKeys); !seeks {
			return tx.Err()
		}
		keys, err := c.RejoinKeys(tx, g)
		if err != nil {
			return err
		}
		if err := errors.Join(c.ShareGap(tx, g), c.Core.SaveDocuments(tx)); err != nil {
			return err
		}
		for _, id := range c.addressees(tx, e.Group) {
			if err := c.askAdmin(tx, id, e.Group, keys); err != nil {
				return err
			}
		}
		if c.Core.Keys.ManyDevices() { // the last request to them, or its answer, may have expired
			c.addKeyRequest(tx, e.Group)
		}
		c.scheduleRejoin(tx, g, returnAgain+retry.Jitter(0, time.Hour))
		g.Warning = c.waitingWarning(tx, g.ID)
		c.Save(tx, g)
		return c.SettleAndShare(tx, fx, g)
	})
}

// waitingWarning returns the warning of a group whose admins have been asked for its keys.
func (c *Joiner) waitingWarning(tx *store.Tx, id ident.GroupID) string {
	if len(c.addressees(tx, id)) == 0 {
		return "no reachable device of this account has the group's keys, " + reason.TextNoOtherAdmin +
			": only a device that still has the keys can restore access"
	}
	return "no reachable device of this account has the group's keys: " + reason.TextGroupKeysRequested
}

// scheduleRejoin schedules member.TaskSpare if the account has spare keys, and otherwise member.TaskReturn.
func (c *Joiner) scheduleRejoin(tx *store.Tx, g *member.Group, after time.Duration) {
	if len(c.Spares(tx, g.ID)) == 0 {
		c.scheduleReturn(tx, g, after)
		return
	}
	member.TaskSpare.Set(tx, g.ID, c.After(after))
}

// scheduleReturn schedules member.TaskReturn.
func (c *Joiner) scheduleReturn(tx *store.Tx, g *member.Group, after time.Duration) {
	member.TaskReturn.SetNote(tx, g.ID, c.After(after), g.Record.Term.Index())
}

func (c *Joiner) askAdmin(tx *store.Tx, admin ident.AccountID, id ident.GroupID, keys *groups.Keys) error {
	credential, err := c.Credential(id, keys.SignPublic())
	if err != nil {
		return err
	}
	return c.SendGroupControl(tx, admin, &bodyv1.GroupReturn{GroupId: id[:], Request: groups.NewReturn(id,
		c.Core.Me, keys, credential)})
}

// ApplyAnswer applies an admin's welcome or refusal.
func (c *Joiner) ApplyAnswer(tx *store.Tx, fx *core.Effects, g *member.Group, from ident.AccountID,
	r *bodyv1.GroupReturn) error {
	switch {
	case r.GetReminder():
		c.ApplyReminder(tx, g, from)
	case !g.AwaitsWelcome() || !slices.Contains(c.addressees(tx, g.ID), from):
	case r.GetEnded() != 0 && slices.Contains(c.Admins(tx, g.ID), from):
		return c.applyRefusal(tx, fx, g, r.GetEnded())
	case r.GetEnded() != 0:
		c.holdRefusal(tx, g, from, r)
	case len(r.GetWelcome()) > 0:
		waiting := 0
		for _, h := range tx.GroupHandovers() {
			if h.Group == g.ID && h.Welcome {
				waiting++
			}
		}
		if waiting < maxWelcomes {
			tx.AddGroupHandover(store.GroupHandover{Group: g.ID, Welcome: true, Body: r.GetWelcome()})
			c.WakeScheduler()
		}
	}
	return tx.Err()
}

// SettleAll updates all groups for a new generation of the account. A device may have been removed, and the
// credentials of pending requests are outdated.
func (c *Joiner) SettleAll(tx *store.Tx, fx *core.Effects, _ *account.Adoption) error {
	for g := range c.Stored(tx) {
		if err := c.Settle(tx, fx, g); err != nil {
			return err
		}
		switch _, seeks := g.Due(membership.SeekKeys); {
		case seeks && g.AwaitsWelcome():
			c.scheduleReturn(tx, g, 0)
		case seeks && !c.Core.Keys.ManyDevices():
			c.stopAwaitingDevices(tx, g.ID)
		}
	}
	return tx.Err()
}
