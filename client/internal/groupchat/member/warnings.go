package member

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
)

// Warn sets the group's warning and notifies the user, unless it already has a warning.
func (c *Engine) Warn(tx *store.Tx, fx *core.Effects, g *Group, text string) {
	c.CompareSoon(tx, g)
	if g.Warning != "" {
		return
	}
	g.Warning = text
	c.Save(tx, g)
	c.RecheckWarning(tx, g, 0)
	c.EmitNotice(tx, fx, g, text, reason.InStored(text))
}

// RecheckWarning schedules the next check of a group's warning. last is the previous interval, or 0; the intervals double.
func (c *Engine) RecheckWarning(tx *store.Tx, g *Group, last time.Duration) {
	if g.Opens() {
		interval := retry.Double(last, 6*c.Core.Tunables.AdminDelay, time.Hour)
		TaskWarning.SetNote(tx, g.ID, c.After(interval), interval)
	}
}

// EmitNotice emits a one-time notice about a group. why can be nil.
func (c *Engine) EmitNotice(tx *store.Tx, fx *core.Effects, g *Group, text string, why *reason.Reason) {
	e := core.Event{Kind: core.EventNotice, Group: new(c.ConversationOf(tx, g.ID)), Text: "group " + g.Name + ": " + text}
	if why != nil {
		e.Reason = reason.Of(reason.InGroup, "group", g.Name, "cause", why)
	}
	fx.Emit(e)
	c.Changed(tx, fx, g.ID)
}

// Warn sets the group's warning and notifies the user once. It returns an error, so that the subscription
// ends and is retried on another replica.
func (box *Mailbox) Warn(text string) error {
	if err := box.Update(func(tx *store.Tx, fx *core.Effects, g *Group) {
		box.c.Warn(tx, fx, g, text)
	}); err != nil {
		return err
	}
	box.Stuck.Store(true)
	box.c.Moved.Fire()
	return fault.New(fault.Unavailable, "follow group", "%s", text).WithReason(reason.InStored(text))
}

// Refuse warns, once, that the log from the nodes differs from this device's.
func (box *Mailbox) Refuse(cause error) error {
	return box.Warn(ErrOtherLog.Detail + ": " + cause.Error())
}

// ErrOtherLog is the error of a log on the nodes that does not continue this device's.
var ErrOtherLog = fault.New(fault.Unavailable, "follow group",
	reason.TextLogDiffers+" from this device's").Because(reason.GroupForked)

// NameOf returns an account's name for a notice about a group, or its short ID.
func (c *Engine) NameOf(tx *store.Tx, group ident.GroupID, id ident.AccountID) string {
	return c.People.Announced(tx, c.ConversationOf(tx, group), id).Spoken(id)
}
