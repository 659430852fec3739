package groupchat

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Titles calls [view.Viewer.Titles].
func (c *Groups) Titles(ctx context.Context) ([]View, error) {
	return c.viewer.Titles(ctx)
}

// All calls [view.Viewer.All].
func (c *Groups) All(ctx context.Context) ([]View, error) {
	return c.viewer.All(ctx)
}

// ApplyHandovers calls [member.Engine.ApplyHandovers].
func (c *Groups) ApplyHandovers(ctx context.Context) map[ident.GroupID]error {
	return c.member.ApplyHandovers(ctx)
}

// AskForRecords calls [member.Engine.AskForRecords].
func (c *Groups) AskForRecords(tx *store.Tx) {
	c.member.AskForRecords(tx)
}

// CatchUp calls [member.Engine.CatchUp].
func (c *Groups) CatchUp(ctx context.Context, id ident.GroupID) error {
	return c.member.CatchUp(ctx, id)
}

// CatchUpAll calls [member.Engine.CatchUpAll].
func (c *Groups) CatchUpAll(ctx context.Context, current Current) error {
	return c.member.CatchUpAll(ctx, current)
}

// CatchUpFollowed calls [member.Engine.CatchUpFollowed].
func (c *Groups) CatchUpFollowed(ctx context.Context, current Current) error {
	return c.member.CatchUpFollowed(ctx, current)
}

// DeferOthers calls [member.Engine.DeferOthers].
func (c *Groups) DeferOthers(tx *store.Tx, peer ident.Peer) bool {
	return c.member.DeferOthers(tx, peer)
}

// FollowTakeOvers calls [successor.Successors.CheckAll].
func (c *Groups) FollowTakeOvers(ctx context.Context) error {
	return c.successors.CheckAll(ctx)
}

// ConversationOf calls [member.Engine.ConversationOf].
func (c *Groups) ConversationOf(tx *store.Tx, id ident.GroupID) ident.GroupID {
	return c.member.ConversationOf(tx, id)
}

// CountAwaitingAdmission calls [member.Engine.CountAwaitingAdmission].
func (c *Groups) CountAwaitingAdmission(tx *store.Tx) int {
	return c.member.CountAwaitingAdmission(tx)
}

// CountBusy calls [member.Engine.CountBusy].
func (c *Groups) CountBusy(tx *store.Tx) int {
	return c.member.CountBusy(tx)
}

// CountRoutine calls [member.Engine.CountRoutine].
func (c *Groups) CountRoutine(tx *store.Tx) int {
	return c.member.CountRoutine(tx)
}

// Defer calls [member.Engine.Defer].
func (c *Groups) Defer() {
	c.member.Defer()
}

// ContinueAllSoon calls [member.Engine.ContinueAllSoon].
func (c *Groups) ContinueAllSoon(tx *store.Tx) {
	c.member.ContinueAllSoon(tx)
}

// DeviceRevoked calls [member.Engine.DeviceRevoked].
func (c *Groups) DeviceRevoked(tx *store.Tx) {
	c.member.DeviceRevoked(tx)
}

// DeviceRevokedElsewhere calls [member.Engine.DeviceRevokedElsewhere].
func (c *Groups) DeviceRevokedElsewhere(tx *store.Tx) {
	c.member.DeviceRevokedElsewhere(tx)
}

// SendAnyway calls [messages.Messages.SendAnyway].
func (c *Groups) SendAnyway(ctx context.Context, id ident.GroupID) error {
	return c.messages.SendAnyway(ctx, id)
}

// Keep calls [messages.Messages.Keep].
func (c *Groups) Keep(ctx context.Context, id ident.GroupID, who ident.AccountID) error {
	return c.messages.Keep(ctx, id, who)
}

// DismissAdvice calls [advice.Advisor.DismissAdvice].
func (c *Groups) DismissAdvice(ctx context.Context, id ident.GroupID) error {
	return c.advisor.DismissAdvice(ctx, id)
}

// FindCurrent calls [member.Engine.FindCurrent].
func (c *Groups) FindCurrent(ctx context.Context) Current {
	return c.member.FindCurrent(ctx)
}

// HandOver calls [member.Engine.HandOver].
func (c *Groups) HandOver(linked ident.DeviceID) error {
	return c.member.HandOver(linked)
}

// Heading calls [view.Viewer.Heading].
func (c *Groups) Heading(tx *store.Tx, id ident.GroupID) (Heading, error) {
	return c.viewer.Heading(tx, id)
}

// Inviter calls [view.Viewer.Inviter].
func (c *Groups) Inviter(id ident.GroupID) (ident.AccountID, bool) {
	return c.viewer.Inviter(id)
}

// IntroduceSoon calls [member.Engine.IntroduceSoon].
func (c *Groups) IntroduceSoon(tx *store.Tx) { c.member.IntroduceSoon(tx) }

// IsOpen calls [view.Viewer.IsOpen].
func (c *Groups) IsOpen(tx *store.Tx, id ident.GroupID) bool {
	return c.viewer.IsOpen(tx, id)
}

// Merged calls [member.Engine.Merged].
func (c *Groups) Merged(tx *store.Tx, fx *core.Effects, id ident.GroupID) {
	c.member.Merged(tx, fx, id)
}

// MissedSince calls [member.Engine.MissedSince].
func (c *Groups) MissedSince(tx *store.Tx, id ident.GroupID, since unixms.Time) ([]ident.AccountID, unixms.Time, bool) {
	return c.member.MissedSince(tx, id, since)
}

// Newest calls [member.Engine.Newest].
func (c *Groups) Newest(tx *store.Tx, id ident.GroupID) ident.GroupID {
	return c.member.Newest(tx, id)
}

// Position calls [member.Engine.Position].
func (c *Groups) Position(tx *store.Tx, id ident.GroupID, seq envelope.Seq) envelope.Seq {
	return c.member.Position(tx, id, seq)
}

// ShareRecords calls [member.Engine.ShareRecords].
func (c *Groups) ShareRecords(tx *store.Tx) error {
	return c.member.ShareRecords(tx)
}

// TryConfirm calls [member.Engine.TryConfirm].
func (c *Groups) TryConfirm(ctx context.Context, id ident.GroupID) {
	c.member.TryConfirm(ctx, id)
}

// View calls [view.Viewer.View].
func (c *Groups) View(ctx context.Context, id ident.GroupID) (View, error) {
	return c.viewer.View(ctx, id)
}

// ApplySentCopy calls [messages.Messages.ApplySentCopy].
func (c *Groups) ApplySentCopy(tx *store.Tx, fx *core.Effects, cp *account.SentCopy, storedAt unixms.Time) error {
	return c.messages.ApplySentCopy(tx, fx, cp, storedAt)
}

// CheckPost calls [messages.Messages.CheckPost].
func (c *Groups) CheckPost(tx *store.Tx, op string, id ident.GroupID) error {
	return c.messages.CheckPost(tx, op, id)
}

// HasMember calls [messages.Messages.HasMember].
func (c *Groups) HasMember(tx *store.Tx, id ident.GroupID, account ident.AccountID) bool {
	return c.messages.HasMember(tx, id, account)
}

// Fellows calls [messages.Messages.Fellows].
func (c *Groups) Fellows(tx *store.Tx) map[ident.AccountID]bool { return c.messages.Fellows(tx) }

// IsSmallAndClosed calls [messages.Messages.IsSmallAndClosed].
func (c *Groups) IsSmallAndClosed(tx *store.Tx, id ident.GroupID, limit int) bool {
	return c.messages.IsSmallAndClosed(tx, id, limit)
}

// MailboxUsage calls [messages.Messages.MailboxUsage].
func (c *Groups) MailboxUsage(ctx context.Context, id ident.GroupID) (int, error) {
	return c.messages.MailboxUsage(ctx, id)
}

// IsVerified calls [messages.Messages.IsVerified].
func (c *Groups) IsVerified(tx *store.Tx, id ident.GroupID, account ident.AccountID) bool {
	return c.messages.IsVerified(tx, id, account)
}

// Moderates calls [messages.Messages.Moderates].
func (c *Groups) Moderates(tx *store.Tx, id ident.GroupID) (bool, error) {
	return c.messages.Moderates(tx, id)
}

// Queue calls [messages.Messages.Queue].
func (c *Groups) Queue(tx *store.Tx, fx *core.Effects, id ident.GroupID, m conv.Outgoing) (conv.Sent, error) {
	return c.messages.Queue(tx, fx, id, m)
}

// QueueChange calls [messages.Messages.QueueChange].
func (c *Groups) QueueChange(tx *store.Tx, id ident.GroupID, stamp store.Stamp, body *bodyv1.Body) ([]byte, error) {
	return c.messages.QueueChange(tx, id, stamp, body)
}

// QueueErase calls [messages.Messages.QueueErase].
func (c *Groups) QueueErase(tx *store.Tx, id ident.GroupID, m *store.Message) {
	c.messages.QueueErase(tx, id, m)
}

// QueueSignal calls [messages.Messages.QueueSignal].
func (c *Groups) QueueSignal(tx *store.Tx, fx *core.Effects, id ident.GroupID, body *bodyv1.Body) error {
	return c.messages.QueueSignal(tx, fx, id, body)
}

// Add calls [admin.Admin.Add].
func (c *Groups) Add(ctx context.Context, id ident.GroupID, history int, accounts ...ident.AccountID) error {
	return c.admin.Add(ctx, id, history, accounts...)
}

// Approve calls [admin.Admin.Approve].
func (c *Groups) Approve(ctx context.Context, id ident.GroupID, account ident.AccountID, history int) error {
	return c.admin.Approve(ctx, id, account, history)
}

// HasCompany calls [takeover.TakeOvers.HasCompany].
func (c *Groups) HasCompany(ctx context.Context, id ident.GroupID) bool {
	return c.takeover.HasCompany(ctx, id)
}

// AwaitsMembers calls [admin.Admin.AwaitsMembers].
func (c *Groups) AwaitsMembers(id ident.GroupID) bool { return c.admin.AwaitsMembers(id) }

// Bequeath calls [admin.Admin.Bequeath].
func (c *Groups) Bequeath(ctx context.Context, id ident.GroupID) (bool, error) {
	return c.admin.Bequeath(ctx, id)
}

// ClearMailbox calls [admin.Admin.ClearMailbox].
func (c *Groups) ClearMailbox(ctx context.Context, id ident.GroupID) error {
	return c.admin.ClearMailbox(ctx, id)
}

// Create calls [admin.Admin.Create].
func (c *Groups) Create(ctx context.Context, info Info, form Form) (View, error) {
	return c.admin.Create(ctx, info, form)
}

// Disband calls [admin.Admin.Disband].
func (c *Groups) Disband(ctx context.Context, id ident.GroupID) error {
	return c.admin.Disband(ctx, id)
}

// LinkWasRevoked calls [messages.Messages.LinkWasRevoked].
func (c *Groups) LinkWasRevoked(tx *store.Tx, serial uint64) bool {
	return c.messages.LinkWasRevoked(tx, serial)
}

// Leave calls [admin.Admin.Leave].
func (c *Groups) Leave(ctx context.Context, id ident.GroupID, links ...uint64) error {
	return c.admin.Leave(ctx, id, links...)
}

// MakeLink calls [admin.Admin.MakeLink].
func (c *Groups) MakeLink(ctx context.Context, id ident.GroupID, expires time.Time, uses int, history int) (Link, error) {
	return c.admin.MakeLink(ctx, id, expires, uses, history)
}

// Rekey calls [admin.Admin.Rekey].
func (c *Groups) Rekey(ctx context.Context, id ident.GroupID) error {
	return c.admin.Rekey(ctx, id)
}

// Remove calls [admin.Admin.Remove].
func (c *Groups) Remove(ctx context.Context, id ident.GroupID, how Removal, accounts ...ident.AccountID) error {
	return c.admin.Remove(ctx, id, how, accounts...)
}

// RevokeLink calls [admin.Admin.RevokeLink].
func (c *Groups) RevokeLink(ctx context.Context, id ident.GroupID, serial uint64) error {
	return c.admin.RevokeLink(ctx, id, serial)
}

// SetInfo calls [admin.Admin.SetInfo].
func (c *Groups) SetInfo(ctx context.Context, id ident.GroupID, info Info) error {
	return c.admin.SetInfo(ctx, id, info)
}

// SetRole calls [admin.Admin.SetRole].
func (c *Groups) SetRole(ctx context.Context, id ident.GroupID, account ident.AccountID, role Role) error {
	return c.admin.SetRole(ctx, id, account, role)
}

// Accept calls [join.Joiner.Accept], or [takeover.TakeOvers.Answer] for a stranded group.
func (c *Groups) Accept(ctx context.Context, id ident.GroupID) error {
	if newest := c.member.Resolve(id); c.takeover.HasOffer(newest) {
		return c.takeover.Answer(ctx, newest, true)
	}
	return c.join.Accept(ctx, id)
}

// Decline calls [join.Joiner.Decline], or [takeover.TakeOvers.Answer] for a stranded group.
func (c *Groups) Decline(ctx context.Context, id ident.GroupID) error {
	if newest := c.member.Resolve(id); c.takeover.HasOffer(newest) {
		return c.takeover.Answer(ctx, newest, false)
	}
	return c.join.Decline(ctx, id)
}

// DropBlocked calls [join.Joiner.DropBlocked].
func (c *Groups) DropBlocked(tx *store.Tx, fx *core.Effects, from ident.AccountID) error {
	return c.join.DropBlocked(tx, fx, from)
}

// TakeOver calls [takeover.TakeOvers.TakeOver].
func (c *Groups) TakeOver(ctx context.Context, id ident.GroupID) error {
	return c.takeover.TakeOver(ctx, id)
}

// NoteRoot calls [member.Engine.NoteRoot].
func (c *Groups) NoteRoot(tx *store.Tx, fx *core.Effects) error { return c.member.NoteRoot(tx, fx) }

// ReplayAll calls [rebase.Rebaser.ReplayAll].
func (c *Groups) ReplayAll(ctx context.Context) error { return c.rebase.ReplayAll(ctx) }

// StrandedMailboxes calls [member.Engine.StrandedMailboxes].
func (c *Groups) StrandedMailboxes(tx *store.Tx) []ident.MailboxID {
	return c.member.StrandedMailboxes(tx)
}
