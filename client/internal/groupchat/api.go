package groupchat

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
	"github.com/starling-swarm/starling/internal/reason"
)

// maxHistory is the maximum number of days of history that a new member can get.
const maxHistory = 30

// check validates i and normalizes its name.
func (i *Info) check() error {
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

// Create creates a group with this account as its only admin. It returns when a quorum has the group on disk.
// It needs Run. Errors: Invalid (limits of Info, the form), Denied (this device was revoked), Unavailable.
func (c *Groups) Create(ctx context.Context, info Info, form Form) (out View, err error) {
	if err := info.check(); err != nil {
		return out, err
	}
	kind, err := form.core()
	if err != nil {
		return out, err
	}
	if err := c.core.Keys.CheckActive("create group"); err != nil {
		return out, err
	}
	if err := c.core.WaitOnline(ctx); err != nil {
		return out, err
	}
	genesis, err := groups.NewGenesis(rand.Reader)
	if err != nil {
		return out, err
	}
	defer genesis.Wipe()
	err = c.found(ctx, genesis, info.on(groups.Info{}), kind, func(tx *store.Tx, _ *core.Effects, g *group) error {
		out = c.viewGroup(tx, g)
		return nil
	})
	if err != nil {
		return View{}, err
	}
	return out, nil
}

// found stores a new group, and runs then in the transaction that enters it.
func (c *Groups) found(ctx context.Context, genesis *groups.Genesis, info groups.Info, form groups.Form,
	then func(*store.Tx, *core.Effects, *group) error) error {
	id, key := genesis.Group(), genesis.MailboxKey(c.core.Cluster.ID)
	keys, err := groups.NewKeys(rand.Reader)
	if err != nil {
		return err
	}
	credential, err := c.groupCredential(id, keys.SignPublic())
	if err != nil {
		return err
	}
	s, p, err := groups.Create(rand.Reader, c.core.Net.Now(), genesis, c.core.Cluster.ID, c.core.Me, keys,
		credential, info, form)
	if err != nil {
		return err
	}
	mailbox := ident.MailboxID(key.Public())
	commit := envelope.Store{Namespace: envelope.GroupLog, IfHead: new(envelope.Seq), Body: p.Commit}
	c.core.Admit(mailbox, &commit)
	r := &envelope.Request{Mailbox: mailbox,
		Ops: []envelope.Op{envelope.SetAuthority{Change: envelope.Genesis, Key: p.Admin,
			Flags: envelope.NoRecover}}}
	r.Ops = append(append(r.Ops, stage(p, 0, len(p.Slots))...), commit)
	at := len(r.Ops) - 1
	r.Ops = append(r.Ops, p.Ops...)
	resp, _, err := c.core.Request(ctx, core.PurposeInbox, r, key)
	if err != nil {
		return err
	}
	c.core.Warm(core.PurposeSend, mailbox) // a first message usually follows
	slot, _, err := s.Needs(p.Commit)
	if err != nil {
		return err
	}
	if err := s.Apply(c.core.Net.Now(), p.Commit, p.Find(slot)); err != nil {
		return err
	}
	seq := resp.Results[at].Seq
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		seed := genesis.Seed().Reveal()
		c.core.AddJournal(tx, 1, seed[:], r)
		if c.core.Keys.ManyDevices() {
			c.core.ShareJournalOf(tx, fx, mailbox)
		}
		g, err := c.getOrNew(tx, id)
		if err != nil {
			return err
		}
		if err := c.enter(tx, fx, g, s, placed{cursor: seq, headSeq: seq, active: resp.Clock}); err != nil {
			return err
		}
		c.announceKeys(tx, g)
		markerQuiet.Set(tx, id, store.Held)
		return then(tx, fx, g)
	})
}

// Add invites accounts, lifting any ban and replacing any earlier invitation. history is how many days of
// earlier messages they get, 0 to 30, limited by the 16 days for which this device keeps keys. It returns
// when the invitations are in the group's log; the outbox sends them to the invitees. It needs Run. Errors:
// Denied (not an admin), Limited (too many members), Exists (all are members).
func (c *Groups) Add(ctx context.Context, id ident.GroupID, history int, accounts ...ident.AccountID) error {
	if history < 0 || history > maxHistory {
		return fault.New(fault.Invalid, "add to group", "%d days of history, want 0 to %d",
			history, maxHistory)
	}
	by := byAdmin
	if c.listsAny(c.newest(id), accounts) { // they may have been removed since; other invitations need no round trip for that
		by = byAdminAtHead
	}
	return c.changeGroup(ctx, id, by, func(tx *store.Tx, g *group) (out []pendingChange, err error) {
		var fresh []ident.AccountID
		for _, a := range accounts {
			if _, err := c.people.Get(tx, a); err != nil {
				return nil, err
			}
			if g.state.Member(a) == nil && !slices.Contains(fresh, a) {
				fresh = append(fresh, a)
			}
		}
		if len(fresh) == 0 {
			return nil, fault.New(fault.Exists, "add to group", "all of them are already members").
				Because(reason.AlreadyMembers)
		}
		return c.wantInvitations(uint16(history), fresh)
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
func (c *Groups) Remove(ctx context.Context, id ident.GroupID, how Removal,
	accounts ...ident.AccountID) error {
	return c.changeGroup(ctx, id, byAdminAtHead, func(tx *store.Tx, g *group) (out []pendingChange, err error) {
		ban := how == Ban
		remove := groups.Change{Kind: groups.KindRemove, Ban: ban}
		invited, withdrawn := g.state.Invited(), false
		for _, a := range accounts {
			m := g.state.Member(a)
			switch {
			case a == c.core.Me:
				return nil, fault.New(fault.Denied, "remove from group",
					"you cannot remove yourself: leave the group instead")
			case m != nil:
				remove.Targets = append(remove.Targets, groups.Target{Account: a, Joined: m.Joined})
			case ban || slices.Contains(invited, a):
				out = append(out, wantChange(groups.Change{Kind: groups.KindRevokeInvite, Ban: ban,
					Accounts: []ident.AccountID{a}}))
				withdrawn = withdrawn || slices.Contains(invited, a)
			}
		}
		switch {
		case len(remove.Targets) > 0:
			out = append(out, wantChange(remove))
		case withdrawn: // invitees have the current generation's keys
			out = append(out, wantChange(groups.Change{Kind: groups.KindRekey}))
		}
		if l := lostOf(tx, g.ID); l != nil {
			out = append(out, l.bans(g.state, accounts)...)
		}
		if len(out) == 0 {
			return nil, fault.New(fault.NotFound, "remove from group", "none of them is a member or invited")
		}
		return out, nil
	})
}

// SetRole promotes or demotes a member. An admin can be demoted only by another admin. It needs Run. Errors:
// Denied, NotFound (not a member), Invalid.
func (c *Groups) SetRole(ctx context.Context, id ident.GroupID, account ident.AccountID, role Role) error {
	want, err := role.core()
	if err != nil {
		return err
	}
	return c.changeGroup(ctx, id, byAdminAtHead, func(_ *store.Tx, g *group) ([]pendingChange, error) {
		m := g.state.Member(account)
		switch {
		case m == nil:
			return nil, fault.New(fault.NotFound, "set role", "%s is not a member", core.Short(account))
		case m.Role == want:
			return nil, nil
		case account == c.core.Me:
			return nil, fault.New(fault.Denied, "set role", "you cannot lower your own role: ask another "+
				"admin").Because(reason.OwnRole)
		}
		return []pendingChange{wantChange(groups.Change{Kind: groups.KindRole,
			Targets: []groups.Target{{Account: account, Joined: m.Joined}}, Role: want})}, nil
	})
}

// SetInfo sets the name, description, picture or timer. It needs Run. Errors: Denied (not an admin), Invalid.
func (c *Groups) SetInfo(ctx context.Context, id ident.GroupID, info Info) error {
	if err := info.check(); err != nil {
		return err
	}
	return c.changeGroup(ctx, id, byAdmin, func(tx *store.Tx, g *group) ([]pendingChange, error) {
		if info.Name != nil {
			if err := c.recordName(g.ID, *info.Name); err != nil {
				return nil, err
			}
		}
		return []pendingChange{{Info: &info}}, c.core.SaveDocuments(tx)
	})
}

// Rekey starts a new generation. It needs Run. Errors: Denied (not an admin).
func (c *Groups) Rekey(ctx context.Context, id ident.GroupID) error {
	return c.changeGroup(ctx, id, byAdmin, func(_ *store.Tx, g *group) ([]pendingChange, error) {
		w := wantChange(groups.Change{Kind: groups.KindRekey})
		w.Generation = g.state.Generation()
		return []pendingChange{w}, nil
	})
}

// Approve approves an account's held request to join or rejoin. A member who rejoins gets history days of earlier
// messages. Errors: Invalid (history), Denied (not an admin), NotFound.
func (c *Groups) Approve(ctx context.Context, id ident.GroupID, account ident.AccountID, history int) error {
	if history < 0 || history > maxHistory {
		return fault.New(fault.Invalid, "approve", "%d days of history, want 0 to %d", history, maxHistory)
	}
	return c.changeGroup(ctx, id, byAdmin, func(tx *store.Tx, g *group) ([]pendingChange, error) {
		found := false
		for _, ask := range tx.GroupAsks(g.ID) {
			if ask.Account == account && ask.Held {
				ask.Held, found = false, true
				tx.SaveGroupAsk(&ask)
			}
		}
		if !found {
			return nil, fault.New(fault.NotFound, "approve", "%s has no pending request", core.Short(account)).
				Because(reason.NoRequest)
		}
		if m := g.state.Member(account); m != nil && history > 0 {
			grantSince(tx, g, m, c.core.Net.Now().Add(-time.Duration(history)*24*time.Hour))
		} else if history > 0 {
			return nil, fault.New(fault.Invalid, "approve", "the link that %s used decides the history", core.Short(account))
		}
		return nil, tx.Err()
	})
}

// Leave leaves a group. An admin then starts a new generation. It needs Run. Errors: Denied (last admin).
func (c *Groups) Leave(ctx context.Context, id ident.GroupID) error {
	return c.changeGroup(ctx, id, byMember, func(_ *store.Tx, g *group) ([]pendingChange, error) {
		if _, err := g.state.Leave(rand.Reader); err != nil {
			return nil, err
		}
		return []pendingChange{{Leave: true}}, nil
	})
}

// Disband ends the group for all members. It needs Run. Errors: Denied (not an admin).
func (c *Groups) Disband(ctx context.Context, id ident.GroupID) error {
	return c.changeGroup(ctx, id, byAdmin, func(*store.Tx, *group) ([]pendingChange, error) {
		return []pendingChange{wantChange(groups.Change{Kind: groups.KindDisband})}, nil
	})
}
