package admin

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// Add invites accounts, lifting any ban and replacing any earlier invitation. history is the number of days of
// earlier messages they get, 0 to 30, limited by the 16 days for which this device keeps keys. It returns
// when the invitations are in the group's log; the outbox sends them to the invitees. It needs Run. Errors:
// Denied (not an admin), Limited (too many members), Exists (all are members).
func (c *Admin) Add(ctx context.Context, id ident.GroupID, history int, accounts ...ident.AccountID) error {
	if history < 0 || history > member.MaxHistory {
		return fault.New(fault.Invalid, "add to group", "%d days of history, want 0 to %d",
			history, member.MaxHistory)
	}
	by := byAdmin
	if c.listsAny(c.Resolve(id), accounts) { // they may have been removed since; other invitations need no round trip for that
		by = byAdminAtHead
	}
	return c.changeGroup(ctx, id, by, func(tx *store.Tx, g *member.Group) (out []member.PendingChange, err error) {
		var fresh, awaited []ident.AccountID
		for _, a := range accounts {
			if _, err := c.People.Get(tx, a); err != nil {
				return nil, err
			}
			switch {
			case g.State.Member(a) != nil, slices.Contains(fresh, a), slices.Contains(awaited, a):
			case c.StandingInvite(g, a) != nil:
				awaited = append(awaited, a)
			default:
				fresh = append(fresh, a)
			}
		}
		if len(fresh)+len(awaited) == 0 {
			return nil, fault.New(fault.Exists, "add to group", "all of them are already members").
				Because(reason.AlreadyMembers)
		}
		out, err = c.WantInvitations(uint16(history), fresh)
		if err != nil {
			return nil, err
		}
		standing, err := c.WantStanding(uint16(history), awaited)
		return append(out, standing...), err
	})
}

// Removal specifies whether a removed member is also banned.
type Removal bool

// The kinds of removal.
const (
	Remove Removal = false // they can be invited again or join by link
	Ban    Removal = true  // they cannot join until an admin adds them again
)

// Remove removes members or withdraws their invitations, and starts a new generation. Anyone with a link to a
// public group can rejoin under another account: see RevokeLink. It needs Run. Errors: Denied (not an admin,
// or removing oneself), NotFound (none of them is in the group).
func (c *Admin) Remove(ctx context.Context, id ident.GroupID, how Removal,
	accounts ...ident.AccountID) error {
	return c.changeGroup(ctx, id, byAdminAtHead, func(tx *store.Tx, g *member.Group) (out []member.PendingChange, err error) {
		ban := how == Ban
		remove := groups.Change{Kind: groups.KindRemove, Ban: ban}
		invited, withdrawn := g.State.Invited(), false
		for _, a := range accounts {
			m := g.State.Member(a)
			switch {
			case a == c.Core.Me:
				return nil, fault.New(fault.Denied, "remove from group",
					"you cannot remove yourself: leave the group instead")
			case m != nil:
				remove.Targets = append(remove.Targets, groups.Target{Account: a, Joined: m.Joined})
			case ban || slices.Contains(invited, a):
				out = append(out, member.WantChange(groups.Change{Kind: groups.KindRevokeInvite, Ban: ban,
					Accounts: []ident.AccountID{a}}))
				withdrawn = withdrawn || slices.Contains(invited, a)
			}
		}
		switch {
		case len(remove.Targets) > 0:
			out = append(out, member.WantChange(remove))
		case withdrawn: // invitees have the current generation's keys
			out = append(out, member.WantChange(groups.Change{Kind: groups.KindRekey}))
		}
		if l := member.LostOf(tx, g.ID); l != nil {
			out = append(out, l.Bans(g.State, accounts)...)
		}
		if len(out) == 0 {
			return nil, fault.New(fault.NotFound, "remove from group", "none of them is a member or invited")
		}
		return out, nil
	})
}

// SetRole promotes or demotes a member. An admin can be demoted only by another admin. It needs Run. Errors:
// Denied, NotFound (not a member), Invalid.
func (c *Admin) SetRole(ctx context.Context, id ident.GroupID, account ident.AccountID, role member.Role) error {
	want, err := roleInLog(role)
	if err != nil {
		return err
	}
	return c.changeGroup(ctx, id, byAdminAtHead, func(_ *store.Tx, g *member.Group) ([]member.PendingChange, error) {
		m := g.State.Member(account)
		switch {
		case m == nil:
			return nil, fault.New(fault.NotFound, "set role", "%s is not a member", core.Short(account))
		case m.Role == want:
			return nil, nil
		case account == c.Core.Me:
			return nil, fault.New(fault.Denied, "set role", "you cannot lower your own role: ask another "+
				"admin").Because(reason.OwnRole)
		}
		return []member.PendingChange{member.WantChange(groups.Change{Kind: groups.KindRole,
			Targets: []groups.Target{{Account: account, Joined: m.Joined}}, Role: want})}, nil
	})
}

// SetInfo sets the name, description, picture, timer or who can post. It needs Run. Errors: Denied (not an admin), Invalid.
func (c *Admin) SetInfo(ctx context.Context, id ident.GroupID, info member.Info) error {
	if err := checkInfo(&info); err != nil {
		return err
	}
	by := byAdmin
	if info.AdminsOnly != nil { // another admin may have just changed it, and then this would seem to change nothing
		by = byAdminAtHead
	}
	return c.changeGroup(ctx, id, by, func(tx *store.Tx, g *member.Group) ([]member.PendingChange, error) {
		if after := applyInfo(&info, g.State.Info()); after.AdminsOnly() && len(after.About) > groups.MaxAbout {
			return nil, fault.New(fault.Invalid, "set group info", "the description is %d bytes too long for a group in which "+
				"only admins can post", len(after.About)-groups.MaxAbout).Because(reason.TextTooLong)
		}
		if info.Name != nil {
			if err := c.RecordName(tx, g.ID, *info.Name); err != nil {
				return nil, err
			}
		}
		return []member.PendingChange{{Info: &info}}, c.Core.SaveDocuments(tx)
	})
}

// Rekey starts a new generation. It needs Run. Errors: Denied (not an admin).
func (c *Admin) Rekey(ctx context.Context, id ident.GroupID) error {
	return c.changeGroup(ctx, id, byAdmin, func(_ *store.Tx, g *member.Group) ([]member.PendingChange, error) {
		w := member.WantChange(groups.Change{Kind: groups.KindRekey})
		w.Generation = g.State.Generation()
		return []member.PendingChange{w}, nil
	})
}

// Approve approves an account's held request to join or rejoin. A member who rejoins gets history days of earlier
// messages. Errors: Invalid (history), Denied (not an admin), NotFound.
func (c *Admin) Approve(ctx context.Context, id ident.GroupID, account ident.AccountID, history int) error {
	if history < 0 || history > member.MaxHistory {
		return fault.New(fault.Invalid, "approve", "%d days of history, want 0 to %d", history, member.MaxHistory)
	}
	return c.changeGroup(ctx, id, byAdmin, func(tx *store.Tx, g *member.Group) ([]member.PendingChange, error) {
		found := false
		for _, ask := range tx.GroupAsks(g.ID) {
			if ask.Account == account && ask.Kind == member.AskUndone {
				return c.WantInvitations(uint16(max(history, historyOf(ask))), []ident.AccountID{account})
			}
			if ask.Account == account && ask.Held {
				ask.Held, found = false, true
				tx.SaveGroupAsk(&ask)
			}
		}
		if !found {
			return nil, fault.New(fault.NotFound, "approve", "%s has no pending request", core.Short(account)).
				Because(reason.NoRequest)
		}
		if m := g.State.Member(account); m != nil && history > 0 {
			grantSince(tx, g, m, c.Core.Net.Now().Add(-time.Duration(history)*24*time.Hour))
		} else if history > 0 && c.StandingInvite(g, account) != nil {
			grantSince(tx, g, &groups.Member{Account: account}, c.Core.Net.Now().Add(-time.Duration(history)*member.Day))
		} else if history > 0 {
			return nil, fault.New(fault.Invalid, "approve", "the link that %s used decides the history", core.Short(account))
		}
		return nil, tx.Err()
	})
}

// Leave leaves a group, after revoking the given links if this account is an admin. An admin then starts a new generation. If
// the other admins turn out to have left too, it names an heir. It needs Run. Errors: Denied (the last admin that has keys).
func (c *Admin) Leave(ctx context.Context, id ident.GroupID, links ...uint64) error {
	return c.changeGroup(ctx, id, byMember, func(tx *store.Tx, g *member.Group) ([]member.PendingChange, error) {
		if _, err := g.State.Leave(rand.Reader); err != nil {
			return nil, err
		}
		if g.Admin() && c.otherAdmin(tx, g) == nil {
			return nil, errNoAdminRemains
		}
		var out []member.PendingChange
		if g.Admin() && !c.Stranded(tx, g.ID) {
			out = revocations(g, links)
		}
		return append(out, member.PendingChange{Leave: true}), nil
	})
}

// Disband ends the group for all members. It needs Run. Errors: Denied (not an admin).
func (c *Admin) Disband(ctx context.Context, id ident.GroupID) error {
	return c.changeGroup(ctx, id, byAdmin, func(*store.Tx, *member.Group) ([]member.PendingChange, error) {
		return []member.PendingChange{member.WantChange(groups.Change{Kind: groups.KindDisband})}, nil
	})
}

// changeGroup queues the changes that plan returns and waits until they are in the log. plan runs in a
// transaction. Errors: Denied (this account lacks the role, or this device was revoked), those of plan,
// Unavailable, ctx's.
func (c *Admin) changeGroup(ctx context.Context, id ident.GroupID, by changer, plan func(tx *store.Tx,
	g *member.Group) ([]member.PendingChange, error)) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := c.Core.Keys.CheckActive("change group"); err != nil {
		return err
	}
	id = c.Resolve(id)
	if by == byAdminAtHead {
		c.TryCatchUp(ctx, id)
	}
	var rows []int64
	err := c.Core.Update(func(tx *store.Tx, _ *core.Effects) error {
		g, err := c.Get(tx, id)
		if err != nil {
			return err
		}
		switch {
		case !g.Opens():
			return fault.New(fault.Denied, "change group",
				"this account is not a member, or this device lacks the group's keys").Because(reason.NotMember)
		case by != byMember && !g.State.Admin():
			return fault.New(fault.Denied, "change group",
				"this account is not an admin of the group: ask an admin").Because(reason.NotAdmin)
		case by != byMember && c.Stranded(tx, id):
			return fault.New(fault.Denied, "change group", reason.TextGroupStranded+": take it over first").
				Because(reason.GroupStranded)
		}
		c.ContinueSoon(tx, id) // which carries out a departure
		all, err := plan(tx, g)
		if err != nil {
			return err
		}
		for _, w := range all {
			n, err := c.QueuePending(tx, id, w)
			if err != nil {
				return err
			}
			rows = append(rows, n)
		}
		return nil
	})
	if err != nil {
		return err
	}
	c.Kick(id)
	var first error
	for _, n := range rows {
		if err := c.WaitChange(ctx, id, n); err != nil && first == nil {
			first = err
		}
	}
	return first
}

// changer is the role that a group change requires.
type changer int

const (
	byAdmin changer = iota
	byMember
	// byAdminAtHead is for changes that depend on who is a member. A removal or a role names one membership, and
	// would do nothing if the account had been added again in a part of the log that this device has not read.
	byAdminAtHead
)

// listsAny reports whether this device's state of a group has any of the accounts as a member.
func (c *Admin) listsAny(id ident.GroupID, accounts []ident.AccountID) (listed bool) {
	_ = c.Core.View(func(tx *store.Tx) error { // the caller's next transaction reports a failure
		if g, err := c.Get(tx, id); err == nil && g.State != nil {
			listed = slices.ContainsFunc(accounts, func(a ident.AccountID) bool { return g.State.Member(a) != nil })
		}
		return nil
	})
	return listed
}

// checkInfo validates i and normalizes its name.
func checkInfo(i *member.Info) error {
	if i.Name != nil {
		name, err := naming.Check("name group", *i.Name)
		if err != nil {
			return err
		}
		i.Name = &name
	}
	if t := i.Timer; t != nil && (t.AfterRead || t.Check() != nil) {
		return fault.New(fault.Invalid, "set group info",
			"a group's timer must be off or start when a message is sent")
	}
	return nil
}

// applyInfo returns old with the fields of i applied.
func applyInfo(i *member.Info, old groups.Info) groups.Info {
	if i.Name != nil {
		old.Name = *i.Name
	}
	if i.Description != nil {
		old.SetAbout(*i.Description, old.AdminsOnly())
	}
	if i.AdminsOnly != nil && *i.AdminsOnly != old.AdminsOnly() {
		old.SetAbout(old.Description(), *i.AdminsOnly)
	}
	if i.Picture != nil {
		old.Picture = *i.Picture
	}
	if i.Timer != nil {
		old.Timer = uint32(i.Timer.After.Seconds())
	}
	return old
}

func roleInLog(r member.Role) (groups.Role, error) {
	switch r {
	case member.RoleAdmin:
		return groups.Admin, nil
	case member.RoleModerator:
		return groups.Moderator, nil
	case member.RoleMember:
		return groups.Plain, nil
	}
	return 0, fault.New(fault.Invalid, "set role", "unknown role %q, want %s, %s or %s", string(r),
		member.RoleMember,
		member.RoleModerator, member.RoleAdmin)
}
