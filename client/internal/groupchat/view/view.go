// Package view describes the groups of an account as its user sees them. It changes nothing.
package view

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/groupchat/advice"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// A Viewer describes the groups of an account.
type Viewer struct {
	*member.Engine
	advisor *advice.Advisor
}

// New returns a Viewer.
func New(e *member.Engine, a *advice.Advisor) *Viewer { return &Viewer{e, a} }

// ViewOf returns the View of g.
func (c *Viewer) ViewOf(tx *store.Tx, g *member.Group) View {
	out := c.titleOf(tx, g)
	out.Warning = g.Warning
	out.Cause = g.View.Cause
	out.Stranded = c.StrandingOf(tx, g)
	out.AdminWait = c.adminWait(tx, g)
	if in := g.Invitation(); in != nil {
		out.Invitation = &Invitation{From: in.Inviter, Name: naming.Clean(in.Name), Expires: in.NotAfter.Time()}
		if in.Door && !in.Bound {
			out.Form = member.Public
		}
	}
	if member.AwaitsInvitation(tx, g) {
		out.Pending = append(out.Pending, Pending{Kind: "join", Account: c.Core.Me, Since: g.Since.Time(),
			Cause: member.CauseUnknownInvitation, Held: true})
	} else if a := g.View.Attempt; a != nil && a.Invitation.Direct {
		out.Pending = append(out.Pending, Pending{Kind: "join", Account: c.Core.Me, Since: g.Since.Time(),
			Cause: a.Delay, Held: a.NeedsAdmin})
	}
	if out.Status == membership.Returning {
		out.Admins = c.Admins(tx, g.ID)
		if at := readmissionAt(tx); at.After(c.Core.Net.Now()) && len(out.Admins) > 0 {
			out.ReadmissionAt = at
		}
	}
	asks := tx.GroupAsks(g.ID)
	if g.State != nil {
		c.viewState(tx, g, asks, &out)
	}
	for _, ch := range tx.GroupChanges(g.ID) {
		w, err := member.DecodePending(ch.Want)
		if err != nil {
			continue
		}
		for _, p := range pendingOf(&w) {
			p.Since, p.Cause = ch.Since.Time(), ch.Cause
			out.Pending = append(out.Pending, p)
		}
	}
	for _, ask := range asks {
		if ask.Kind == member.AskUndone { // nothing shows that the account was a member
			ask.Kind = member.AskRequest
		}
		if ask.Kind == member.AskRequest || ask.Kind == member.AskReturn {
			out.Pending = append(out.Pending, Pending{Kind: ask.Kind, Account: ask.Account,
				Since: ask.At.Time(), Held: ask.Held})
		}
	}
	for i, p := range out.Pending {
		shown := c.People.Shown(tx, out.ID, p.Account)
		out.Pending[i].Name, out.Pending[i].Namesake = shown.Name, shown.Namesake
	}
	return out
}

// viewState fills in the fields of out that need the group's keys.
func (c *Viewer) viewState(tx *store.Tx, g *member.Group, asks []store.GroupAsk, out *View) {
	s := g.State
	info := s.Info()
	out.Name, out.Description, out.Picture = naming.Clean(info.Name), info.Description(), info.Picture
	out.AdminsOnly = info.AdminsOnly()
	out.Form = member.FormOf(s.Form())
	out.Timer = conv.Timer{After: time.Duration(info.Timer) * time.Second}
	out.Generation, out.Banned = s.Generation(), s.Banned()
	out.Commits, _ = s.Head()
	out.Full, out.Exposed = g.Opens() && member.MarkerFull.Has(tx, g.ID), c.Exposed(tx, g)
	out.Advice = c.advisor.Advise(tx, g)
	out.Revived, out.Claims = c.Revived(tx, g), c.Claims(tx, g)
	watch := member.WatchOf(tx, g.ID)
	if c.Abandoned(tx, g) {
		out.AbandonedSince = watch.Active.Time()
	}
	if claim, pending := watch.Pending(c.Core.NowMS()); pending {
		out.TakeOver = &TakeOver{By: claim.By, At: claim.Due().Time()}
	}
	if me := s.Member(c.Core.Me); me != nil && out.Status == membership.Joined {
		out.Role = member.RoleOf(me.Role)
	}
	leaving := map[ident.AccountID]bool{}
	for _, ask := range asks {
		leaving[ask.Account] = leaving[ask.Account] || ask.Kind == member.AskLeave
	}
	members := s.Members()
	for _, m := range members {
		v := c.named(tx, out.ID, m.Account)
		v.Role, v.Status, v.Joined = member.RoleOf(m.Role), "member", m.Joined
		if m.Joined > 1 {
			v.Invitation = member.ReachJoined
		}
		if leaving[m.Account] {
			v.Status = "removing"
		}
		switch {
		case m.Account == c.Core.Me:
		case len(members) > member.VerifiedAtOnce:
			v.Unverified = !c.IsVerified(tx, g, m)
		default:
			v.Unverified = c.CheckCredential(tx, g.ID, m) != nil
		}
		out.Members = append(out.Members, v)
	}
	_, moved := c.StrandedPredecessor(tx, g.ID)
	for _, id := range s.Invited() {
		v := c.named(tx, out.ID, id)
		v.Role, v.Status, v.Invitation = member.RoleMember, "invited", c.KnownReach(tx, g, id)
		v.Moving = moved && c.StandingInvite(g, id) != nil && !s.WasMember(id)
		out.Members = append(out.Members, v)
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
			Uses: int(i.Uses), Link: texts[i.Serial], Maker: c.makerOf(tx, g, i)})
	}
}

// named returns a Member with the name that an account has in a conversation.
func (c *Viewer) named(tx *store.Tx, conversation ident.GroupID, id ident.AccountID) Member {
	shown := c.People.Shown(tx, conversation, id)
	return Member{Account: id, Name: shown.Name, NameUnconfirmed: shown.Unconfirmed, Namesake: shown.Namesake}
}

// makerOf returns who made a link, or zero. Of links from before release 0.7, a device knows only its own.
func (c *Viewer) makerOf(tx *store.Tx, g *member.Group, link groups.Invite) ident.AccountID {
	madeHere := func(l store.GroupLink) bool { return l.Serial == link.Serial }
	if link.Maker == (ident.AccountID{}) && slices.ContainsFunc(tx.GroupLinks(g.ID), madeHere) {
		return c.Core.Me
	}
	return link.Maker
}

// View returns the group with the given ID. Errors: NotFound.
func (c *Viewer) View(ctx context.Context, id ident.GroupID) (out View, err error) {
	if err := ctx.Err(); err != nil {
		return out, err
	}
	err = c.Core.View(func(tx *store.Tx) error {
		g, err := c.GetNewest(tx, id)
		if err != nil {
			return err
		}
		if g.View.Status == membership.Outside {
			return fault.New(fault.NotFound, "find group", "its invitation was declined")
		}
		out = c.ViewOf(tx, g)
		return nil
	})
	return out, err
}

// All returns all groups known to this account except declined ones, newest first.
func (c *Viewer) All(ctx context.Context) ([]View, error) { return c.all(ctx, c.ViewOf) }

// Titles is like All, but sets only the ID, the status and the names, whose cost does not depend on the members.
func (c *Viewer) Titles(ctx context.Context) ([]View, error) { return c.all(ctx, c.titleOf) }

func (c *Viewer) titleOf(tx *store.Tx, g *member.Group) View {
	out := View{ID: c.ConversationOf(tx, g.ID), Status: g.View.Status, Name: g.Name, Known: g.Name}
	if known, ok := c.Core.Docs(tx).Get(devicesync.GroupKnown, string(g.ID[:])); ok {
		out.Known = naming.Clean(string(known))
	}
	return out
}

func (c *Viewer) all(ctx context.Context, viewOf func(*store.Tx, *member.Group) View) (out []View, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	err = c.Core.View(func(tx *store.Tx) error {
		for g := range c.Stored(tx) {
			if g.View.Status != membership.Outside && c.Shown(tx, g.ID) {
				out = append(out, viewOf(tx, g))
			}
		}
		return tx.Err()
	})
	return out, err
}

// IsOpen reports whether a group without messages belongs in the list of conversations: it is active or has a
// pending invitation, and the user has not cleared it.
func (c *Viewer) IsOpen(tx *store.Tx, id ident.GroupID) bool {
	g, err := c.GetNewest(tx, id)
	if err != nil || c.ConversationOf(tx, id) != id {
		return false
	}
	live := g.Lives() || g.View.Status == membership.Invited
	return live && c.Core.Docs(tx).Number(devicesync.ConvClearedAt, string(id[:])) == 0
}

// Heading summarizes a group for the list of conversations.
type Heading struct {
	Name     string
	Status   membership.Status
	Timer    conv.Timer
	Since    time.Time
	Requests int // that wait for this account's approval
	Stranded bool
	Held     bool // messages wait because a member is revived
	ReadOnly bool // only admins and moderators can post, and this account is neither
}

// Heading returns the summary of a group. Errors: NotFound.
func (c *Viewer) Heading(tx *store.Tx, id ident.GroupID) (h Heading, err error) {
	g, err := c.GetNewest(tx, id)
	if err != nil {
		return h, err
	}
	return Heading{Name: g.Name, Status: g.View.Status, Timer: conv.TimerOfSeconds(c.TimerOf(tx, g)),
		Since: g.Since.Time(), Requests: heldRequests(tx, g), Stranded: c.StrandingOf(tx, g) != nil, ReadOnly: !g.CanPost(),
		Held: len(c.Revived(tx, g)) > 0}, nil
}

// linkText returns the text of a link, or "" if its invitation is not published yet.
func linkText(l store.GroupLink) string {
	if len(l.Pin) != 16 {
		return ""
	}
	return groups.NewLink(l.Seed, [16]byte(l.Pin)).Text()
}

// readmissionAt returns the time from which admins readmit this account without approval, or the zero time.
func readmissionAt(tx *store.Tx) (at time.Time) {
	for _, e := range tx.DeviceEvents() {
		if due := e.At.Time().Add(member.RecoveryDoubt); e.Kind == "recovered" && due.After(at) {
			at = due
		}
	}
	return at
}

// Inviter returns the sender of a group's open invitation, if there is one.
func (c *Viewer) Inviter(id ident.GroupID) (from ident.AccountID, ok bool) {
	c.Core.View(func(tx *store.Tx) error {
		if g, err := c.GetNewest(tx, id); err == nil && g.View.Status == membership.Invited {
			from, ok = g.View.Offer.From, true
		}
		return nil
	})
	return from, ok
}
