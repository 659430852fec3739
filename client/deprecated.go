package client

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// This file keeps programs working that were written before the handles. New code does not belong here.

// Network is the client's connection to the cluster. No function takes or returns one, so programs have no
// use for it.
type Network = core.Network

// SignFunc signs a request for the circuit of a [Network] that carries it.
type SignFunc = core.SignFunc

// choose maps a boolean parameter to one of two methods.
func choose[F any](condition bool, ifTrue, ifFalse F) F {
	if condition {
		return ifTrue
	}
	return ifFalse
}

// Deprecated: Use [ContactHandle.Accept].
func (c *Client) AcceptRequest(ctx context.Context, id ident.AccountID) (Contact, error) {
	return c.Contact(id).Accept(ctx)
}

// Deprecated: Use [ContactHandle.DeclineAndBlock] or [ContactHandle.Decline].
func (c *Client) DeclineRequest(ctx context.Context, id ident.AccountID, block bool) error {
	return choose(block, c.Contact(id).DeclineAndBlock, c.Contact(id).Decline)(ctx)
}

// Deprecated: Use [ContactHandle.Block] or [ContactHandle.Unblock].
func (c *Client) Block(ctx context.Context, id ident.AccountID, on bool) error {
	return choose(on, c.Contact(id).Block, c.Contact(id).Unblock)(ctx)
}

// Deprecated: Use [ContactHandle.Remove].
func (c *Client) RemoveContact(ctx context.Context, id ident.AccountID) error {
	return c.Contact(id).Remove(ctx)
}

// Deprecated: Use [ContactHandle.SetNick].
func (c *Client) SetNick(ctx context.Context, id ident.AccountID, nick string) error {
	return c.Contact(id).SetNick(ctx, nick)
}

// Deprecated: Use [ContactHandle.Safety].
func (c *Client) Safety(ctx context.Context, id ident.AccountID) (Safety, error) {
	return c.Contact(id).Safety(ctx)
}

// Deprecated: Use [ContactHandle.Verify].
func (c *Client) VerifyContact(ctx context.Context, id ident.AccountID, given string) (Contact, error) {
	return c.Contact(id).Verify(ctx, given)
}

// Deprecated: Use [ContactHandle.Unverify].
func (c *Client) UnverifyContact(id ident.AccountID) (Contact, error) {
	return c.Contact(id).Unverify(context.Background())
}

// Deprecated: Use [ConversationHandle.Archive] or [ConversationHandle.Unarchive].
func (c *Client) ArchiveConversation(ctx context.Context, peer ident.Peer, on bool) error {
	return choose(on, c.Conversation(peer).Archive, c.Conversation(peer).Unarchive)(ctx)
}

// Deprecated: Use [ConversationHandle.Hide] or [ConversationHandle.Show].
func (c *Client) HideConversation(ctx context.Context, peer ident.Peer, on bool) error {
	return choose(on, c.Conversation(peer).Hide, c.Conversation(peer).Show)(ctx)
}

// Deprecated: Use [ConversationHandle.Pin] or [ConversationHandle.Unpin].
func (c *Client) PinConversation(ctx context.Context, peer ident.Peer, on bool) error {
	return choose(on, c.Conversation(peer).Pin, c.Conversation(peer).Unpin)(ctx)
}

// Deprecated: Use [ConversationHandle.MarkUnread] or [ConversationHandle.Unmark].
func (c *Client) MarkUnread(ctx context.Context, peer ident.Peer, on bool) error {
	return choose(on, c.Conversation(peer).MarkUnread, c.Conversation(peer).Unmark)(ctx)
}

// Deprecated: Use [ConversationHandle.Mute].
func (c *Client) MuteConversation(ctx context.Context, peer ident.Peer, until time.Time) error {
	return c.Conversation(peer).Mute(ctx, until)
}

// Deprecated: Use [ConversationHandle.Clear].
func (c *Client) ClearConversation(ctx context.Context, peer ident.Peer) error {
	return c.Conversation(peer).Clear(ctx)
}

// Deprecated: Use [ConversationHandle.Delete].
func (c *Client) DeleteConversation(ctx context.Context, peer ident.Peer) error {
	return c.Conversation(peer).Delete(ctx)
}

// Deprecated: Use [ConversationHandle.MarkRead].
func (c *Client) MarkRead(ctx context.Context, peer ident.Peer) (int, error) {
	return c.Conversation(peer).MarkRead(ctx)
}

// Deprecated: Use [ConversationHandle.Pinned].
func (c *Client) Pinned(ctx context.Context, peer ident.Peer) ([]Message, error) {
	return c.Conversation(peer).Pinned(ctx)
}

// Deprecated: Use [ConversationHandle.SetDraft].
func (c *Client) SetDraft(ctx context.Context, peer ident.Peer, text string) error {
	return c.Conversation(peer).SetDraft(ctx, text)
}

// Deprecated: Use [ConversationHandle.SetTimer].
func (c *Client) SetTimer(ctx context.Context, peer ident.Peer, t Timer) error {
	return c.Conversation(peer).SetTimer(ctx, t)
}

// Deprecated: Use [ConversationHandle.StoppedTyping] or [ConversationHandle.Typing].
func (c *Client) Typing(ctx context.Context, peer ident.AccountID, stopped bool) error {
	return choose(stopped, c.Conversation(peer).StoppedTyping, c.Conversation(peer).Typing)(ctx)
}

// Deprecated: Use [MessageHandle.Edit].
func (c *Client) Edit(ctx context.Context, ref Ref, text string) (Message, error) {
	return c.Message(ref).Edit(ctx, text)
}

// Deprecated: Use [MessageHandle.DeleteForEveryone] or [MessageHandle.Delete].
func (c *Client) Delete(ctx context.Context, ref Ref, forEveryone bool) (Message, error) {
	return choose(forEveryone, c.Message(ref).DeleteForEveryone, c.Message(ref).Delete)(ctx)
}

// Deprecated: Use [MessageHandle.Unreact] or [MessageHandle.React].
func (c *Client) React(ctx context.Context, ref Ref, emoji string, remove bool) (Message, error) {
	return choose(remove, c.Message(ref).Unreact, c.Message(ref).React)(ctx, emoji)
}

// Deprecated: Use [MessageHandle.Pin] or [MessageHandle.Unpin].
func (c *Client) PinMessage(ctx context.Context, peer ident.Peer, ref Ref, on bool) (Message, error) {
	return c.Message(ref).pin(ctx, peer, &bodyv1.Pin{Remove: !on})
}

// Deprecated: Use [DeviceHandle.Rename].
func (c *Client) RenameDevice(ctx context.Context, id ident.DeviceID, label string) (Device, error) {
	return c.Device(id).Rename(ctx, label)
}

// Deprecated: Use [DeviceHandle.Revoke].
func (c *Client) RevokeDevice(ctx context.Context, id ident.DeviceID) error {
	return c.Device(id).Revoke(ctx)
}

// Deprecated: Use [DeviceHandle.Expel].
func (c *Client) ExpelDevice(ctx context.Context, words string, id ident.DeviceID) error {
	return c.Device(id).Expel(ctx, words)
}

// Deprecated: Use [DeviceHandle.SendHistory].
func (c *Client) SendHistory(ctx context.Context, id ident.DeviceID) error {
	return c.Device(id).SendHistory(ctx)
}

// Deprecated: Use [Client.WaitHistoriesSent] or [Client.WaitHistories].
func (c *Client) WaitHistory(ctx context.Context, outgoing bool) error {
	return choose(outgoing, c.WaitHistoriesSent, c.WaitHistories)(ctx)
}

// Deprecated: Use [GroupHandle.Accept].
func (c *Client) GroupAccept(ctx context.Context, id ident.GroupID) error {
	return c.Group(id).Accept(ctx)
}

// Deprecated: Use [GroupHandle.Decline].
func (c *Client) GroupDecline(ctx context.Context, id ident.GroupID) error {
	return c.Group(id).Decline(ctx)
}

// Deprecated: Use [GroupHandle.Disband].
func (c *Client) GroupDisband(ctx context.Context, id ident.GroupID) error {
	return c.Group(id).Disband(ctx)
}

// Deprecated: Use [GroupHandle.Leave].
func (c *Client) GroupLeave(ctx context.Context, id ident.GroupID) error {
	return c.Group(id).Leave(ctx)
}

// Deprecated: Use [GroupHandle.Rekey].
func (c *Client) GroupRekey(ctx context.Context, id ident.GroupID) error {
	return c.Group(id).Rekey(ctx)
}

// Deprecated: Use [GroupHandle.Add].
func (c *Client) GroupAdd(ctx context.Context, id ident.GroupID, history int,
	accounts ...ident.AccountID) error {
	return c.Group(id).Add(ctx, history, accounts...)
}

// Deprecated: Use [GroupHandle.Approve].
func (c *Client) GroupApprove(ctx context.Context, id ident.GroupID, account ident.AccountID) error {
	return c.Group(id).Approve(ctx, account)
}

// Deprecated: Use [GroupHandle.Ban] or [GroupHandle.Remove].
func (c *Client) GroupRemove(ctx context.Context, id ident.GroupID, ban bool,
	accounts ...ident.AccountID) error {
	return choose(ban, c.Group(id).Ban, c.Group(id).Remove)(ctx, accounts...)
}

// Deprecated: Use [Client.JoinGroup].
func (c *Client) GroupJoinLink(ctx context.Context, text string) (Group, error) {
	return c.JoinGroup(ctx, text)
}

// Deprecated: Use [GroupHandle.CreateLink].
func (c *Client) GroupLink(ctx context.Context, id ident.GroupID, expires time.Time, uses int,
	history int) (GroupLink, error) {
	return c.Group(id).CreateLink(ctx, expires, uses, history)
}

// Deprecated: Use [GroupHandle.RevokeLink].
func (c *Client) GroupRevokeLink(ctx context.Context, id ident.GroupID, serial uint64) error {
	return c.Group(id).RevokeLink(ctx, serial)
}

// Deprecated: Use [GroupHandle.SetInfo].
func (c *Client) GroupSetInfo(ctx context.Context, id ident.GroupID, info GroupInfo) error {
	return c.Group(id).SetInfo(ctx, info)
}

// Deprecated: Use [GroupHandle.SetRole].
func (c *Client) GroupSetRole(ctx context.Context, id ident.GroupID, account ident.AccountID,
	role GroupRole) error {
	return c.Group(id).SetRole(ctx, account, role)
}

// Deprecated: Use [GroupHandle.Wait].
func (c *Client) WaitGroup(ctx context.Context, id ident.GroupID, f func(Group) bool) (Group, error) {
	return c.Group(id).Wait(ctx, f)
}
