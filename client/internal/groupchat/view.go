package groupchat

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
)

func roleOf(r groups.Role) Role {
	switch r {
	case groups.Admin:
		return RoleAdmin
	case groups.Moderator:
		return RoleModerator
	}
	return RoleMember
}

func (r Role) core() (groups.Role, error) {
	switch r {
	case RoleAdmin:
		return groups.Admin, nil
	case RoleModerator:
		return groups.Moderator, nil
	case RoleMember:
		return groups.Plain, nil
	}
	return 0, fault.New(fault.Invalid, "set role", "unknown role %q, want %s, %s or %s", string(r),
		RoleMember,
		RoleModerator, RoleAdmin)
}

// viewGroup returns the View of g.
func (c *Groups) viewGroup(tx *store.Tx, g *group) View {
	out := View{ID: c.ConversationOf(g.ID), Status: g.view.Status, Name: g.Name, Known: g.Name, Warning: g.Warning, Cause: g.view.Cause}
	if known, ok := c.core.Docs.Get(devicesync.GroupKnown, string(g.ID[:])); ok {
		out.Known = naming.Clean(string(known))
	}
	if in := g.invitation(); in != nil {
		out.Invitation = &Invitation{From: in.Inviter, Name: naming.Clean(in.Name), Expires: in.NotAfter.Time()}
		if in.Door && !in.Bound {
			out.Form = Public
		}
	}
	if a := g.view.Attempt; a != nil && a.Invitation.Direct {
		out.Pending = append(out.Pending, Pending{Kind: "join", Account: c.core.Me, Since: g.Since.Time(),
			Cause: a.Delay, Held: a.NeedsAdmin})
	}
	if out.Status == Returning {
		out.Admins = c.groupAdmins(g.ID)
		if at := readmissionAt(tx); at.After(c.core.Net.Now()) && len(out.Admins) > 0 {
			out.ReadmissionAt = at
		}
	}
	asks := tx.GroupAsks(g.ID)
	if g.state != nil {
		c.viewState(tx, g, asks, &out)
	}
	for _, ch := range tx.GroupChanges(g.ID) {
		w, err := decodePending(ch.Want)
		if err != nil {
			continue
		}
		for _, p := range w.pending() {
			p.Since, p.Cause = ch.Since.Time(), ch.Cause
			out.Pending = append(out.Pending, p)
		}
	}
	for _, ask := range asks {
		if ask.Kind == askRequest || ask.Kind == askReturn {
			out.Pending = append(out.Pending, Pending{Kind: ask.Kind, Account: ask.Account,
				Since: ask.At.Time(), Held: ask.Held})
		}
	}
	return out
}

// viewState fills in the fields of out that need the group's keys.
func (c *Groups) viewState(tx *store.Tx, g *group, asks []store.GroupAsk, out *View) {
	s := g.state
	info := s.Info()
	out.Name, out.Description, out.Picture = naming.Clean(info.Name), info.About, info.Picture
	out.Form = forms[s.Form()]
	out.Timer = conv.Timer{After: time.Duration(info.Timer) * time.Second}
	out.Generation, out.Banned = s.Generation(), s.Banned()
	out.Commits, _ = s.Head()
	out.Full, out.Exposed = g.opens() && markerFull.Has(tx, g.ID), c.exposed(tx, g)
	watch := watchOf(tx, g.ID)
	if c.abandoned(tx, g) {
		out.AbandonedSince = watch.Active.Time()
	}
	if claim, pending := watch.Pending(c.core.NowMS()); pending {
		out.TakeOver = &TakeOver{By: claim.By, At: claim.Due().Time()}
	}
	if me := s.Member(c.core.Me); me != nil && out.Status == Joined {
		out.Role = roleOf(me.Role)
	}
	leaving := map[ident.AccountID]bool{}
	for _, ask := range asks {
		leaving[ask.Account] = leaving[ask.Account] || ask.Kind == askLeave
	}
	members := s.Members()
	for _, m := range members {
		v := Member{Account: m.Account, Name: c.people.Name(tx, m.Account), Role: roleOf(m.Role),
			Status: "member", Joined: m.Joined}
		if m.Joined > 1 {
			v.Invitation = ReachJoined
		}
		if leaving[m.Account] {
			v.Status = "removing"
		}
		switch {
		case m.Account == c.core.Me:
		case len(members) > verifiedAtOnce:
			v.Unverified = !c.isVerified(tx, g, m)
		default:
			v.Unverified = c.checkGroupCredential(tx, g.ID, m) != nil
		}
		out.Members = append(out.Members, v)
	}
	for _, id := range s.Invited() {
		out.Members = append(out.Members, Member{Account: id, Name: c.people.Name(tx, id), Role: RoleMember,
			Status: "invited", Invitation: c.reach(tx, g, id)})
	}
	texts := map[uint64]string{}
	for _, l := range tx.GroupLinks(g.ID) {
		texts[l.Serial] = linkText(l)
	}
	for _, i := range s.Invites() {
		if len(i.For) > 0 {
			continue
		}
		out.Links = append(out.Links, Link{Serial: i.Serial, Expires: i.NotAfter.Time(),
			Uses: int(i.Uses), Link: texts[i.Serial]})
	}
}

// View returns the group with the given ID. Errors: NotFound.
func (c *Groups) View(ctx context.Context, id ident.GroupID) (out View, err error) {
	if err := ctx.Err(); err != nil {
		return out, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		if v, ok := c.viewMarkedJoin(tx, id); ok {
			out = v
			return nil
		}
		g, err := c.getNewest(tx, id)
		if err != nil {
			return err
		}
		if g.view.Status == Outside {
			return fault.New(fault.NotFound, "find group", "its invitation was declined")
		}
		out = c.viewGroup(tx, g)
		return nil
	})
	return out, err
}

// All returns all groups known to this account except declined ones, newest first.
func (c *Groups) All(ctx context.Context) (out []View, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err = c.core.View(func(tx *store.Tx) error {
		out = c.markedJoins(tx)
		for g := range c.stored(tx) {
			_, marked := c.viewMarkedJoin(tx, g.ID)
			if g.view.Status != Outside && !marked && !c.replaced(tx, g.ID) {
				out = append(out, c.viewGroup(tx, g))
			}
		}
		return tx.Err()
	})
	return out, err
}
