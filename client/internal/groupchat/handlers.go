package groupchat

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// These are the handlers of the packages below. Each has a method of its own, so that client/wiring.go shows the whole order
// of an event.

// ClearCache calls [member.Engine.ClearCache].
func (c *Groups) ClearCache() {
	c.member.ClearCache()
}

// KickAll calls [member.Engine.KickAll].
func (c *Groups) KickAll() {
	c.member.KickAll()
}

// DisownSuccessors calls [member.Engine.DisownSuccessors].
func (c *Groups) DisownSuccessors(tx *store.Tx, fx *core.Effects, a *account.Adoption) error {
	return c.member.DisownSuccessors(tx, fx, a)
}

// SettleAll calls [join.Joiner.SettleAll].
func (c *Groups) SettleAll(tx *store.Tx, fx *core.Effects, a *account.Adoption) error {
	return c.join.SettleAll(tx, fx, a)
}

// CompareLogs calls [rebase.Rebaser.CompareLogs].
func (c *Groups) CompareLogs(tx *store.Tx, fx *core.Effects) error {
	return c.rebase.CompareLogs(tx, fx)
}

// RepeatTakeOvers calls [takeover.TakeOvers.RepeatTakeOvers].
func (c *Groups) RepeatTakeOvers(tx *store.Tx, fx *core.Effects) error {
	return c.takeover.RepeatTakeOvers(tx, fx)
}

// RemoveDeleted calls [admin.Admin.RemoveDeleted].
func (c *Groups) RemoveDeleted(tx *store.Tx, fx *core.Effects, id ident.AccountID, e account.Event) {
	c.admin.RemoveDeleted(tx, fx, id, e)
}

// CheckRecovered calls [admin.Admin.CheckRecovered].
func (c *Groups) CheckRecovered(tx *store.Tx, fx *core.Effects, id ident.AccountID, e account.Event) {
	c.admin.CheckRecovered(tx, fx, id, e)
}

// DropLateOffers calls [join.Joiner.DropLateOffers].
func (c *Groups) DropLateOffers(tx *store.Tx, fx *core.Effects, from ident.AccountID, deadline unixms.Time) error {
	return c.join.DropLateOffers(tx, fx, from, deadline)
}

// InvitationsDelivered calls [admin.Admin.InvitationsDelivered].
func (c *Groups) InvitationsDelivered(tx *store.Tx, fx *core.Effects, by ident.AccountID, ids [][]byte) (rest [][]byte) {
	return c.admin.InvitationsDelivered(tx, fx, by, ids)
}

// InvitationLost calls [admin.Admin.InvitationLost].
func (c *Groups) InvitationLost(tx *store.Tx, fx *core.Effects, to ident.AccountID, id ident.MessageID) error {
	return c.admin.InvitationLost(tx, fx, to, id)
}

// ApplyOwnCopy calls [member.Engine.ApplyOwnCopy].
func (c *Groups) ApplyOwnCopy(tx *store.Tx, fx *core.Effects, b []byte, storedAt unixms.Time) error {
	return c.member.ApplyOwnCopy(tx, fx, b, storedAt)
}

// CopyStored calls [member.Engine.CopyStored].
func (c *Groups) CopyStored(tx *store.Tx, d store.Delivery) {
	c.member.CopyStored(tx, d)
}

// Deliver calls [messages.Messages.Deliver].
func (c *Groups) Deliver(ctx context.Context, d store.Delivery) (ident.Path, error) {
	return c.messages.Deliver(ctx, d)
}

// DeliverAll calls [messages.Messages.DeliverAll].
func (c *Groups) DeliverAll(ctx context.Context, all []store.Delivery) (ident.Path, error) {
	return c.messages.DeliverAll(ctx, all)
}

// DeliverErase calls [messages.Messages.DeliverErase].
func (c *Groups) DeliverErase(ctx context.Context, d store.Delivery) (ident.Path, error) {
	return c.messages.DeliverErase(ctx, d)
}
