package view

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
)

// Alerts turns events into warnings for the user, and reports each condition once. Only Self must be set.
type Alerts struct {
	Self    string         // the command prefix for hints: "sessionctl -p alice"
	Zone    *time.Location // nil: time.Local
	Joining bool           // the command reports a failed join itself
	InCall  bool           // the command answers calls itself

	told sync.Map // of groupAlert
}

// groupAlert identifies a warning about a group that was already shown.
type groupAlert struct {
	group ident.GroupID
	what  string
	who   ident.AccountID
}

// groupWarning reports an invitation, or a returning member who needs this admin's approval.
func (a *Alerts) groupWarning(ctx context.Context, c *client.Client, id ident.GroupID) string {
	g, err := c.Group(id).Get(ctx)
	if err != nil {
		return ""
	}
	once := func(what string, who ident.AccountID) bool {
		_, told := a.told.LoadOrStore(groupAlert{id, what, who}, true)
		return !told
	}
	group, name := a.Self+" group ", render.Quote(refs.GroupArg(g))
	called := refs.NamesIn(ctx, c, g.ID)
	if g.Status == client.GroupInvited && g.Invitation != nil && once("invited", g.Invitation.From) {
		return fmt.Sprintf("%s invites you to %s: %sjoin %s, or %sdecline %s",
			refs.Say(called(g.Invitation.From)), refs.SayGroup(g),
			group, name, group, name)
	}
	if g.Offered() && once("offered", g.Stranded.OfferedBy) {
		return fmt.Sprintf("%s has continued %s on the new cluster, and is its admin if you join: %sjoin %s, or %sdecline %s",
			refs.Say(called(g.Stranded.OfferedBy)), refs.SayGroup(g), group, name, group, name)
	}
	for _, who := range g.Revived {
		if g.Role != client.RoleAdmin && once("revived", who) {
			return fmt.Sprintf("%s. Your messages to %s wait for an admin, or for: %ssend-anyway %s",
				RevivedText(called(who)), refs.SayGroup(g), group, name)
		}
	}
	for _, claim := range g.Claims {
		if once("claim", claim.Account) {
			return fmt.Sprintf("%s, and holds their messages to %s. To answer: %sshow %s",
				ClaimText(called(claim.By), called(claim.Account)), refs.SayGroup(g), group, name)
		}
	}
	for _, p := range g.Pending {
		if p.Held && p.Kind != "join" && once(p.Kind, p.Account) {
			who := refs.Say(called(p.Account))
			return fmt.Sprintf("%s restored their account and asks to rejoin %s. If it was really them: "+
				"%sapprove %s %s",
				who, refs.SayGroup(g), group, name, p.Account)
		}
	}
	return ""
}

// invited reports that a contact has added this account to a group. It returns "" for other notices, and for
// open invitations, which groupWarning reports.
func (a *Alerts) invited(ctx context.Context, c *client.Client, m *client.Message) string {
	id, err := ident.ParseGroupID(m.Conversation)
	if err != nil || m.Notice == nil || m.Notice.Kind != client.NoticeInvited ||
		!slices.Contains(m.Notice.Members, c.Account().ID) {
		return ""
	}
	g, err := c.Group(id).Get(ctx)
	if err != nil || g.Status == client.GroupInvited {
		return ""
	}
	who := render.Printable(refs.Called(ctx, c, m.Notice.By))
	return fmt.Sprintf("%s invited you to %s: %s log %s", who, render.Printable(refs.GroupLabel(g)), a.Self,
		render.Quote(refs.GroupArg(g)))
}

// Text returns the warning for an event, with the commands to type. It returns "" if none is needed.
func (a *Alerts) Text(ctx context.Context, c *client.Client, e client.Event) string {
	me := a.Self
	switch {
	case e.Kind == client.EventCall:
		return a.callAlert(ctx, c, e)
	case e.Kind == client.EventNotice && e.Message != nil && e.Message.Notice != nil &&
		e.Message.Notice.Call != nil:
		return a.missedCall(ctx, c, e.Message)
	case e.Kind == client.EventNotice && e.Message != nil:
		return a.invited(ctx, c, e.Message) // other notices appear in the conversation
	case e.Kind == client.EventNotice && a.Joining && e.Group != nil && !isMember(ctx, c, *e.Group):
		return ""
	case e.Kind == client.EventNotice && answersRemoval(e):
		return ""
	case e.Kind == client.EventNotice:
		return render.PrintableText(e.Text) // it can contain names chosen by others
	case e.Kind == client.EventDisk && e.Cause != nil:
		return "the disk is full, so incoming messages cannot be stored. Receiving resumes when there is " +
			"space"
	case e.Kind == client.EventDisk:
		return "the disk has space again"
	case e.Kind == client.EventMailbox && e.Cause != nil:
		return e.Cause.Error() + ". Messages are queued until it is back"
	case e.Kind == client.EventMailbox && c.Net().Connected:
		return "your mailbox is available again"
	case e.Kind == client.EventGroup:
		return a.groupWarning(ctx, c, *e.Group)
	case e.Kind == client.EventContact && (e.Text == "recovered" || e.Text == "contested"):
		name := a.nameOf(ctx, c, e)
		if e.Text == "contested" {
			return fmt.Sprintf("CONTESTED: one of %s's devices reports that someone else restored the "+
				"account. Nothing is sent to it until you compare safety numbers in person: %s contact "+
				"verify %s",
				name, me, e.Contact)
		}
		text := fmt.Sprintf("%s restored the account from the recovery phrase."+
			" If you are not sure that it was them, compare numbers: %s contact verify %s",
			name, me, e.Contact)
		if stranded, _ := c.Contact(*e.Contact).Stranded(ctx); len(stranded) > 0 {
			text += fmt.Sprintf("\nTheir new device may lack %s of yours. Send again: %s contact resend %s",
				render.Count(len(stranded), "message"), me, e.Contact)
		}
		return text
	case e.Kind == client.EventContact && e.Text == "deleted":
		return a.nameOf(ctx, c, e) + " has deleted their account"
	case e.Kind == client.EventDevice:
		return a.deviceWarning(ctx, c, e.Device)
	case e.Kind == client.EventLink:
		return fmt.Sprintf("%s has the recovery phrase and asks to be linked."+
			" If it is yours, type the code from its screen: %s device approve CODE",
			refs.Say(e.Link.Label), me)
	}
	return ""
}

func (a *Alerts) deviceWarning(ctx context.Context, c *client.Client, e *client.DeviceEvent) string {
	acc, me := c.Account(), a.Self
	when := e.At.In(cmp.Or(a.Zone, time.Local)).Format("2006-01-02 15:04 MST")
	switch e.Kind {
	case "recovered":
		if acc.Revoked {
			return fmt.Sprintf("ALARM: this account was restored from its recovery phrase on %s, and "+
				"this device is no longer part of it. If it was not you: %s device contest. If it was: %s "+
				"device link",
				when, me, me)
		}
		return fmt.Sprintf("this account was changed with its recovery phrase on %s; contacts can see "+
			"that. Check its devices: %s device list", when, me)
	case "deleted":
		return fmt.Sprintf("this account was deleted with its recovery phrase on %s. To remove its messages from this "+
			"machine: %s profile remove", when, me)
	case "revoked":
		if e.Device == acc.Device {
			return fmt.Sprintf("this device was removed from the account and cannot fetch or send. To "+
				"link it again: %s device link", me)
		}
		return fmt.Sprintf("a device was removed from the account: %s device list", me)
	case "linked":
		if e.Device == acc.Device || e.By != nil && *e.By == acc.Device {
			return "" // this device did it
		}
		label := e.Device.String()[:8]
		if ds, err := c.Devices(ctx); err == nil {
			for _, d := range ds.Devices {
				if d.ID == e.Device {
					label = refs.Say(d.Label)
				}
			}
		}
		return fmt.Sprintf("a new device was linked to this account: %s. Not yours? %s device revoke %s",
			label, me, e.Device)
	case "contested":
		if acc.Revoked {
			return "" // this device did it
		}
		return fmt.Sprintf("a former device of this account contests its recovery. Contacts cannot write "+
			"to you until they compare safety numbers: %s contact verify PEER shows yours",
			me)
	}
	return ""
}

// nameOf returns the display name of an event's contact.
func (a *Alerts) nameOf(ctx context.Context, c *client.Client, e client.Event) string {
	contacts, err := c.Contacts(ctx)
	if err == nil {
		for _, p := range contacts {
			if p.ID == *e.Contact {
				return refs.Say(refs.ContactName(p))
			}
		}
	}
	return refs.ShortAccount(*e.Contact)
}

func isMember(ctx context.Context, c *client.Client, id ident.GroupID) bool {
	g, err := c.Group(id).Get(context.WithoutCancel(ctx))
	return err == nil && g.Status == client.GroupJoined
}
