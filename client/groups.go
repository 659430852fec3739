package client

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// GroupStatus is the account's relation to a group.
type GroupStatus string

// The values of GroupStatus.
const (
	GroupInvited GroupStatus = GroupStatus(groupchat.Invited) // an invitation waits for an answer
	// The account has asked to join. GroupPending shows whether an admin must answer.
	GroupWaiting GroupStatus = GroupStatus(groupchat.Waiting)
	GroupJoined  GroupStatus = GroupStatus(groupchat.Joined) // a member, with keys
	// The account is a member, but this device lacks the keys.
	GroupReturning GroupStatus = GroupStatus(groupchat.Returning)
	GroupLeft      GroupStatus = GroupStatus(groupchat.Left)
	GroupRemoved   GroupStatus = GroupStatus(groupchat.Removed)
	GroupDisbanded GroupStatus = GroupStatus(groupchat.Disbanded)
)

// GroupForm determines which keys members write with and how new members join. It is fixed at creation.
type GroupForm string

// The forms of groups.
const (
	// All members share one write key, so nodes cannot tell them apart.
	GroupShared GroupForm = GroupForm(groupchat.Shared)
	// Each member has its own key. Nodes reject a removed member at once, but see how many members write and
	// how much.
	GroupOwnKeys GroupForm = GroupForm(groupchat.OwnKeys)
	// Like GroupOwnKeys, and anyone with a link joins without an admin.
	GroupPublic GroupForm = GroupForm(groupchat.Public)
)

// GroupRole determines a member's rights: "member", "moderator" (also pins and deletes others' messages) or
// "admin" (also changes the group).
type GroupRole string

// The roles, each with the rights of those before it.
const (
	RoleMember    GroupRole = GroupRole(groupchat.RoleMember)
	RoleModerator GroupRole = GroupRole(groupchat.RoleModerator)
	RoleAdmin     GroupRole = GroupRole(groupchat.RoleAdmin)
)

// Group is a closed group as this device knows it.
type Group struct {
	ID          ident.GroupID
	Status      GroupStatus
	Form        GroupForm // "": not known yet
	Name        string
	Known       string // its name when this account joined or last renamed it
	Description string
	Picture     []byte // as it was set: a small image; empty: none
	Timer       Timer
	// AdminsOnly means that only admins and moderators can post and start calls. The others can react, vote, and change their
	// earlier messages, which an edit folds. Clients enforce it: see Message.Folded.
	AdminsOnly bool
	Role       GroupRole // of this account; "" if it is not a member
	Generation ident.GroupGeneration
	Commits    uint64 // length of the log that was applied
	Members    []GroupMember
	Links      []GroupLink    // open invitations by link
	Pending    []GroupPending // this device's pending changes, and requests that an admin must answer
	Banned     []ident.AccountID
	Invitation *GroupInvitation // of GroupInvited and GroupWaiting
	Cause      string           // why a join failed, or ""
	// Warning describes a problem with the group's log or mailbox, or is empty. It is published once as an
	// EventNotice and cleared when the problem ends.
	Warning string
	// Full is set while a message of this device waits because the last week's messages fill the group's mailbox.
	// See GroupHandle.ClearMailbox.
	Full bool
	// Exposed is set while a device that was removed from this account can still read the group. That ends when a
	// device of an admin is online.
	Exposed bool
	// Admins lists, for GroupReturning, the other admins as the account last knew them. Any of them can readmit it.
	Admins []ident.AccountID
	// ReadmissionAt is set for GroupReturning while a recent recovery makes an admin's approval necessary. From that
	// time on, an admin's device readmits the account by itself.
	ReadmissionAt time.Time
	// AbandonedSince is the time at which an admin was last active, if that is so long ago that a member can take over,
	// and otherwise zero. See GroupHandle.TakeOver.
	AbandonedSince time.Time
	AdminWait      *GroupAdminWait // nil: an admin is active, or a member can take over
	TakeOver       *GroupTakeOver  // nil: none is pending
	// Stranded is set while a group of a lost cluster waits for an admin to come to the cluster that continues it. Messages stay
	// queued meanwhile.
	Stranded *GroupStranding
	Advice   GroupAdvice // zero unless this account is an admin
	// Revived lists the accounts whose removal this device has seen, and a restore of the cluster has undone. Its messages stay
	// queued until an admin removes or keeps them, or the user calls [GroupHandle.SendAnyway].
	Revived []ident.AccountID
	Claims  []GroupClaim // empty unless this account is an admin
}

// CanPost reports whether AdminsOnly lets this account post. It does not consider Status.
func (g Group) CanPost() bool { return !g.AdminsOnly || g.Moderates() }

// Moderates reports whether this account is a moderator or an admin.
func (g Group) Moderates() bool { return g.Role == RoleAdmin || g.Role == RoleModerator }

// GroupStranding describes a group that has yet to move from a lost cluster.
type GroupStranding struct {
	// MembersFrom is the time from which any member can continue it with [GroupHandle.TakeOver]. An admin can at once.
	MembersFrom time.Time
	// OfferedBy, if it is not zero, has continued the group without being its admin. Answer with [GroupHandle.Accept] or
	// [GroupHandle.Decline].
	OfferedBy ident.AccountID
}

// GroupTakeOver is a member's announcement that they become the admin of an abandoned group.
type GroupTakeOver struct {
	By ident.AccountID
	At time.Time // when it takes effect, unless an admin returns
}

// GroupMember is a member or an invitee.
type GroupMember struct {
	Account    ident.AccountID
	Name       string // their nickname or profile name
	Role       GroupRole
	Status     string // "member", "invited", or "removing": a removal waits for an admin
	Unverified bool   // the account's certificates were not compared with the member's key yet
	Joined     uint64 // index of the commit that added them; 0 for an invitee
	// Invitation is the state of their invitation: "queued", "sent", "delivered", "declined", "failed" or
	// "joined"; "" for the group's creator. The inviting admin's devices know it best.
	Invitation string
	// NameUnconfirmed reports that Name is only an admin's word. The member's next message replaces it.
	NameUnconfirmed bool
	Namesake        bool // see Contact.Namesake
	// Moving is set for a member whose Status is "invited" only because they have yet to come to a continued cluster.
	Moving bool
}

// GroupLink is an open invitation by link.
type GroupLink struct {
	Serial  uint64
	Expires time.Time
	Uses    int    // remaining uses
	Link    string // the link, on the device that finished creating it; otherwise ""
	WebLink string // the same as [Client.WebLink] gives it
	// Maker is the admin who made it. It is zero if this device learned of the link with release 0.6 or earlier.
	Maker ident.AccountID
}

func (c *Client) groupLinkOf(l groupchat.Link) GroupLink {
	out := GroupLink{Serial: l.Serial, Expires: l.Expires, Uses: l.Uses, Link: l.Link, Maker: l.Maker}
	if l.Link != "" {
		out.WebLink = c.WebLink(l.Link)
	}
	return out
}

// GroupPending is a change or request that has not completed.
type GroupPending struct {
	// Kind is "add", "remove", "role", "info", "rekey", "invite", "disband" or "leave" for a change by this
	// device; "request" or "return" for another account's request; or "join" while this account joins a
	// public group, which needs no admin unless Held is set.
	Kind    string
	Account ident.AccountID
	// Name is Account's nickname or the name that it gave itself, which anyone can choose. A request has none until this device
	// has checked its key, nor if the request has none.
	Name     string
	Namesake bool // see Contact.Namesake
	Since    time.Time
	Cause    string // the error of the last attempt, or ""
	// Held reports that an admin must approve the request, the return, or this account's join; Cause says
	// why.
	Held bool
}

// GroupInvitation is an invitation that this account received.
type GroupInvitation struct {
	From    ident.AccountID
	Name    string // of the group
	Expires time.Time
}

// GroupInfo holds changes to a group's description. Nil fields are left unchanged.
type GroupInfo struct {
	Name        *string // at most 128 bytes
	Description *string // at most 2,048 bytes, or 2,025 with AdminsOnly
	Picture     *[]byte // at most 16 KiB; empty: none
	Timer       *Timer  // off or after send
	AdminsOnly  *bool   // see Group.AdminsOnly
}

func (i GroupInfo) room() groupchat.Info {
	return groupchat.Info{Name: i.Name, Description: i.Description, Picture: i.Picture,
		Timer: (*conv.Timer)(i.Timer), AdminsOnly: i.AdminsOnly}
}

// groupOf converts a groupchat.View to a Group.
func (c *Client) groupOf(v groupchat.View) Group {
	g := Group{ID: v.ID, Status: GroupStatus(v.Status), Form: GroupForm(v.Form), Name: v.Name, Known: v.Known,
		Description: v.Description, Picture: v.Picture, AdminsOnly: v.AdminsOnly,
		Timer: Timer(v.Timer), Role: GroupRole(v.Role), Generation: v.Generation, Commits: v.Commits,
		Banned:     v.Banned,
		Invitation: (*GroupInvitation)(v.Invitation), Cause: v.Cause, Warning: v.Warning, Full: v.Full,
		Exposed: v.Exposed, Admins: v.Admins, ReadmissionAt: v.ReadmissionAt,
		AdminWait:      (*GroupAdminWait)(v.AdminWait),
		AbandonedSince: v.AbandonedSince, TakeOver: (*GroupTakeOver)(v.TakeOver), Stranded: (*GroupStranding)(v.Stranded),
		Advice: GroupAdvice(v.Advice), Revived: v.Revived}
	for _, claim := range v.Claims {
		g.Claims = append(g.Claims, GroupClaim(claim))
	}
	for _, m := range v.Members {
		g.Members = append(g.Members, GroupMember{Account: m.Account, Name: m.Name, Role: GroupRole(m.Role),
			Status: m.Status, NameUnconfirmed: m.NameUnconfirmed, Namesake: m.Namesake, Moving: m.Moving,
			Unverified: m.Unverified, Joined: m.Joined, Invitation: string(m.Invitation)})
	}
	for _, l := range v.Links {
		g.Links = append(g.Links, c.groupLinkOf(l))
	}
	for _, p := range v.Pending {
		g.Pending = append(g.Pending, GroupPending(p))
	}
	return g
}

// CreateGroup creates a group with this account as its only admin. An empty form means GroupShared. It
// returns once a majority of replicas has stored the group. It needs Run. Errors: Invalid (limits of
// GroupInfo, the form), Denied (this device was revoked), Unavailable.
func (c *Client) CreateGroup(ctx context.Context, info GroupInfo, form GroupForm) (Group, error) {
	v, err := c.groups.Create(ctx, info.room(), groupchat.Form(form))
	return c.groupOf(v), err
}

// JoinGroup requests to join by a link. For a public group it returns once this account is a member. It needs
// Run. Errors: NotFound (the link was closed, is used up or has expired), Invalid (malformed link),
// Unavailable.
func (c *Client) JoinGroup(ctx context.Context, link string) (Group, error) {
	v, err := c.groups.JoinLink(ctx, link)
	return c.groupOf(v), err
}

// Groups returns the account's current and past groups, newest first.
func (c *Client) Groups(ctx context.Context) (out []Group, err error) {
	all, err := c.groups.All(ctx)
	for _, v := range all {
		out = append(out, c.groupOf(v))
	}
	return out, err
}

// GroupHandle provides operations on one group. Changes are durable at once: if ctx ends before they are
// committed, they are still made later, even after a restart, and appear as GroupPending until then.
type GroupHandle struct {
	c  *Client
	id ident.GroupID
}

// Group returns a handle for id without checking that the group exists.
func (c *Client) Group(id ident.GroupID) GroupHandle { return GroupHandle{c, id} }

// Get returns the group's local state. Errors: NotFound.
func (g GroupHandle) Get(ctx context.Context) (Group, error) {
	v, err := g.c.groups.View(ctx, g.id)
	return g.c.groupOf(v), err
}

// Add invites accounts, lifting their bans and renewing open invitations. Invitees join without further
// approval. history is the number of days of earlier messages that they get, 0 to 30, limited by the keys
// that this device still has (16 days). Add returns once the invitations are committed; the outbox then sends
// them. It needs Run. Errors: Denied (not an admin, or an account is blocked), Limited (too many members),
// Exists (all are members).
func (g GroupHandle) Add(ctx context.Context, history int, accounts ...ident.AccountID) error {
	for _, id := range accounts {
		if err := g.c.checkWrite("add to group", id); err != nil {
			return err
		}
	}
	return g.c.groups.Add(ctx, g.id, history, accounts...)
}

// Remove removes members or withdraws invitations, and starts a new generation. Anyone with a link to a
// public group can return under another account, and the links that they made stay open; see LinksOf. It needs Run.
// Errors: Denied (not an admin, or removing oneself), NotFound (none of them is in the group).
func (g GroupHandle) Remove(ctx context.Context, accounts ...ident.AccountID) error {
	return g.c.groups.Remove(ctx, g.id, groupchat.Remove, accounts...)
}

// Ban is like Remove, and also keeps the accounts out until they are added again.
func (g GroupHandle) Ban(ctx context.Context, accounts ...ident.AccountID) error {
	return g.c.groups.Remove(ctx, g.id, groupchat.Ban, accounts...)
}

// SetRole promotes or demotes a member. An admin cannot demote themselves. See GroupAdvice before promoting a second
// admin. It needs Run. Errors: Denied, NotFound (not a member), Invalid.
func (g GroupHandle) SetRole(ctx context.Context, account ident.AccountID, role GroupRole) error {
	return g.c.groups.SetRole(ctx, g.id, account, groupchat.Role(role))
}

// SetInfo changes the group's name, description, picture, timer or who can post. It needs Run. Errors: Denied (not an
// admin), Invalid.
func (g GroupHandle) SetInfo(ctx context.Context, info GroupInfo) error {
	return g.c.groups.SetInfo(ctx, g.id, info.room())
}

// Rekey starts a new generation of keys. It needs Run. Errors: Denied (not an admin).
func (g GroupHandle) Rekey(ctx context.Context) error { return g.c.groups.Rekey(ctx, g.id) }

// MailboxUsage asks the nodes what percentage of the group's room for messages is in use. It needs Run. Errors:
// NotFound, Denied (the account is not a member), Unavailable.
func (g GroupHandle) MailboxUsage(ctx context.Context) (percent int, err error) {
	return g.c.groups.MailboxUsage(ctx, g.id)
}

// ClearMailbox deletes the group's messages from the nodes, to make room in a full mailbox. Devices keep the messages
// that they have, and those that had not fetched some are told. It needs Run. Errors: Denied (not an admin),
// Unavailable.
func (g GroupHandle) ClearMailbox(ctx context.Context) error {
	return g.c.groups.ClearMailbox(ctx, g.id)
}

// TakeOver tells the members that this account becomes the only admin of a group whose admins have not been active for
// the cluster's keep-days, and at least 60 days. That takes effect after seven days, unless an admin returns, and this
// device must run once in the seven days after that. The group keeps its ID, members and conversation, but not its roles
// and links. It needs Run. Errors: Denied (not a member, an admin is active, or the group is public), Exists (this
// account is an admin, or another member was first), Unavailable.
func (g GroupHandle) TakeOver(ctx context.Context) error { return g.c.groups.TakeOver(ctx, g.id) }

// Accept accepts an invitation; the account joins as soon as the cluster answers. Errors: NotFound (no open
// invitation).
func (g GroupHandle) Accept(ctx context.Context) error {
	if from, ok := g.c.groups.Inviter(g.id); ok {
		if err := g.c.in.CheckRequest(ctx, from); err != nil {
			return err
		}
	}
	return g.c.groups.Accept(ctx, g.id)
}

// Decline discards an invitation and notifies its sender. It cancels a join that any device of the account has begun,
// and the account leaves if it is admitted anyway. Errors: NotFound (no open invitation).
func (g GroupHandle) Decline(ctx context.Context) error { return g.c.groups.Decline(ctx, g.id) }

// Approve grants a request to join or rejoin. A member who has recovered their account gets the messages from the day
// of the recovery on, in UTC. A member who rejoins also gets the last days of messages, as with Add, but none from before
// their last admission. Errors: Denied (not an admin), NotFound, Invalid (days, or days for a request to join).
func (g GroupHandle) Approve(ctx context.Context, account ident.AccountID, days int) error {
	return g.c.groups.Approve(ctx, g.id, account, days)
}

// Disband ends the group for all members. It needs Run. Errors: Denied (not an admin).
func (g GroupHandle) Disband(ctx context.Context) error { return g.c.groups.Disband(ctx, g.id) }

// CreateLink creates a link with which up to uses accounts can request to join, or join a public group, until
// it expires, within 30 days. history is as for Add. CreateLink returns once the invitation is committed and
// the link's target is stored. If it is interrupted, an invitation may be left without a link; RevokeLink
// closes it. It needs Run. Errors: Denied (not an admin), Limited (too many open invitations or links),
// Invalid (limits), NotFound (no such group, or another admin closed the link), Unavailable, ctx's.
func (g GroupHandle) CreateLink(ctx context.Context, expires time.Time, uses,
	history int) (GroupLink, error) {
	l, err := g.c.groups.MakeLink(ctx, g.id, expires, uses, history)
	return g.c.groupLinkOf(l), err
}

// Wait returns the group once f returns true for it. It needs Run. Errors: Unavailable as soon as the cluster
// is found unreachable; ctx's.
func (g GroupHandle) Wait(ctx context.Context, f func(Group) bool) (Group, error) {
	sub := g.c.Events()
	defer sub.Close()
	for {
		changed := g.c.core.Link.Changed.Watch()
		now, err := g.Get(ctx)
		if err != nil && !errors.Is(err, fault.NotFound) || err == nil && f(now) {
			return now, err
		}
		if _, cause := g.c.core.Link.Get(); cause != nil {
			return now, cause
		}
		isNews := func(e Event) bool { return e.Kind == EventGroup && *e.Group == g.id }
		if err := sub.nextOf(ctx, isNews, changed); err != nil {
			return now, err
		}
	}
}

// GroupAdminWait describes a group whose changes and admissions wait, because it seems to have no working admin.
type GroupAdminWait struct {
	KeysLost     bool      // every admin has deleted the account or lost the group's keys; otherwise they are only away
	TakeOverFrom time.Time // from when a member can take over, unless an admin returns
}
