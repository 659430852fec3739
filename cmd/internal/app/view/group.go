package view

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

// Group is a group with the context needed to print it.
type Group struct {
	client.Group
	Me      ident.AccountID
	Called  func(ident.AccountID) string // returns an account's display name
	Command string                       // "sessionctl -p alice group"
}

// Write prints a group's description, members, pending changes and links within 80 columns.
func (v Group) Write(w io.Writer, st render.Style, now time.Time) {
	fmt.Fprintln(w, st.Bold(refs.SayGroup(v.Group))+"  "+v.standing(st))
	for _, l := range render.Wrap(render.PrintableText(v.Description), 76) {
		fmt.Fprintln(w, "  "+l)
	}
	if v.Warning != "" {
		fmt.Fprintln(w, st.Red("! "+render.Printable(v.Warning)))
	}
	if v.Full {
		fmt.Fprintln(w, st.Red("! messages wait because the mailbox is full. An admin can clear it:"))
		fmt.Fprintln(w, "  "+v.Command+" clear-mailbox "+render.Quote(refs.GroupArg(v.Group)))
	}
	if v.Stranded != nil {
		v.writeStranded(w, st, now)
	} else if t := v.TakeOver; t != nil {
		fmt.Fprintln(w, st.Red("! "+render.Printable(v.Called(t.By))+" takes over on "+render.Day(t.At, now)+
			", unless an admin returns"))
	} else if !v.AbandonedSince.IsZero() {
		fmt.Fprintln(w, st.Red("! no admin has been active since "+render.Day(v.AbandonedSince, now)+". A member can take over:"))
		fmt.Fprintln(w, "  "+v.Command+" take-over "+render.Quote(refs.GroupArg(v.Group)))
	} else if wait := v.AdminWait; wait != nil {
		why := "! changes and admissions wait for an admin."
		if wait.KeysLost {
			why = "! changes and admissions wait, because no admin has the group's keys."
		}
		fmt.Fprintln(w, st.Red(why))
		fmt.Fprintln(w, "  Unless one returns, a member can take over from "+render.Day(wait.TakeOverFrom, now)+".")
	}
	v.writeRevived(w, st)
	v.writeAdvice(w, st, now)
	if v.Exposed {
		fmt.Fprintln(w, st.Red("! a removed device of yours can read this group until an admin is online"))
	}
	fmt.Fprintf(w, "%s %s\n", st.Dim("id"), v.ID)
	if words := formText(v.Form); words != "" {
		fmt.Fprintln(w, words)
	}
	if v.Cause != "" {
		for _, l := range render.Wrap(render.Printable(v.Cause), 79) {
			fmt.Fprintln(w, st.Yellow(l))
		}
	}
	if v.Timer.After > 0 {
		fmt.Fprintf(w, "%s %s\n", st.Dim("messages disappear after"), sessionapi.FormatTimer(v.Timer))
	}
	if v.AdminsOnly {
		fmt.Fprintln(w, "only admins and moderators can post")
	}
	if len(v.Picture) > 0 {
		fmt.Fprintf(w, "%s %s, %d bytes\n", st.Dim("picture"), http.DetectContentType(v.Picture),
			len(v.Picture))
	}
	v.writeNext(w, st, now)
	v.writeMembers(w, st)
	v.writePending(w, st, now)
	v.writeLinks(w, now)
	if len(v.Banned) > 0 {
		fmt.Fprintf(w, "\n%s", st.Dim("banned"))
		for _, id := range v.Banned {
			fmt.Fprintf(w, "  %s", refs.Say(v.Called(id)))
		}
		fmt.Fprintln(w)
	}
}

// standing describes the account's role or status in the group.
func (v Group) standing(st render.Style) string {
	if v.Status != client.GroupJoined {
		return st.Yellow(MembershipText(v.Group))
	}
	words := fmt.Sprintf("generation %d, %s", v.Generation, render.Count(CountMembers(v.Members), "member"))
	if n := len(v.Members) - CountMembers(v.Members); n > 0 {
		words += fmt.Sprintf(", %d invited", n)
	}
	return st.Cyan("you are "+Article(v.Role)) + "  " + st.Dim(words)
}

// MemberStatus returns a member's status, or "moving".
func MemberStatus(m client.GroupMember) string {
	if m.Moving {
		return "moving"
	}
	return m.Status
}

// Article returns a role with its indefinite article: "an admin".
func Article(r client.GroupRole) string {
	if r == client.RoleAdmin {
		return "an admin"
	}
	return "a " + string(r)
}

// CountMembers counts the members, including those who have yet to move, but no invitees.
func CountMembers(members []client.GroupMember) (n int) {
	for _, m := range members {
		if m.Status != "invited" || m.Moving {
			n++
		}
	}
	return n
}

// MembershipText describes the status of an account that is not in the group.
func MembershipText(g client.Group) string {
	if _, held := JoinCause(g); !held && g.Status == client.GroupWaiting {
		return "about to join"
	}
	if g.Cause != "" {
		return "could not join"
	}
	return StatusText(g.Status)
}

// StatusText describes a group status.
func StatusText(s client.GroupStatus) string {
	switch s {
	case client.GroupInvited:
		return "you are invited"
	case client.GroupWaiting:
		return "asked to join"
	case client.GroupJoined:
		return "member"
	case client.GroupReturning:
		return "member, without keys on this device"
	case client.GroupLeft:
		return "you left"
	case client.GroupRemoved:
		return "you were removed"
	case client.GroupDisbanded:
		return "disbanded"
	}
	return string(s)
}

// writeNext prints the next step for an account that is not in the group.
func (v Group) writeNext(w io.Writer, st render.Style, now time.Time) {
	g := render.Quote(refs.GroupArg(v.Group))
	if i := v.Invitation; i != nil && i.From != (ident.AccountID{}) {
		fmt.Fprintf(w, "%s %s, valid until %s\n", st.Dim("invited by"), refs.Say(v.Called(i.From)),
			render.Until(i.Expires, now))
	}
	switch v.Status {
	case client.GroupInvited:
		fmt.Fprintf(w, "%s join %s\n%s decline %s\n", v.Command, g, v.Command, g)
	case client.GroupWaiting:
		if _, held := JoinCause(v.Group); held {
			fmt.Fprintln(w, "waiting for an admin's device to come online and admit this account")
		} else {
			fmt.Fprintln(w, "this device joins as soon as the cluster answers")
		}
	case client.GroupReturning:
		if v.Stranded == nil { // no keys come before the group has moved
			v.writeReturn(w, now)
		}
	}
}

// writeReturn says whom a member without keys can ask, and how long it takes otherwise.
func (v Group) writeReturn(w io.Writer, now time.Time) {
	fmt.Fprintln(w, "waiting for keys from another device of this account or from an admin")
	for _, id := range v.Admins {
		fmt.Fprintf(w, "  admin: %s\n", refs.Say(v.Called(id)))
	}
	if !v.ReadmissionAt.IsZero() {
		fmt.Fprintf(w, "ask an admin to approve your return; otherwise it happens after %s\n", render.Until(v.ReadmissionAt, now))
	}
}

func (v Group) writeMembers(w io.Writer, st render.Style) {
	if len(v.Members) == 0 {
		return
	}
	fmt.Fprintln(w)
	t := render.NewTable("MEMBER", "ROLE", "STATUS", "ACCOUNT")
	unverified := false
	for _, m := range sessionapi.SortedMembers(v.Members) {
		name, status, role := nameCell(m.Name, m.Namesake, m.Account.String()), MemberStatus(m), string(m.Role)
		switch {
		case m.Account == v.Me:
			name += " (you)"
		case name == "":
			name = refs.ShortAccount(m.Account) // no name is known
		}
		if m.Status == "invited" {
			role = ""
			if m.Invitation != "" {
				status += ", " + m.Invitation
			}
		}
		if m.Unverified && m.Status != "invited" {
			status, unverified = status+", unverified", true
		}
		if m.NameUnconfirmed {
			status += ", name unconfirmed"
		}
		t.Row(name, role, status, refs.ShortAccount(m.Account))
	}
	t.Write(w)
	if unverified {
		fmt.Fprintln(w, st.Dim("unverified: their key has not been checked against their account yet"))
	}
}

func (v Group) writePending(w io.Writer, st render.Style, now time.Time) {
	if len(v.Pending) == 0 {
		return
	}
	fmt.Fprintln(w)
	t := render.NewTable("PENDING", "SINCE", "WAITS FOR")
	var causes []string
	for _, p := range v.Pending {
		what, who := v.pendingText(p)
		t.Row(render.Shorten(what, 28), render.Ago(p.Since, now), who)
		if p.Cause != "" {
			causes = append(causes, render.Shorten(what+" met: "+p.Cause, 79))
		}
	}
	t.Write(w)
	for _, c := range causes {
		fmt.Fprintln(w, st.Dim(render.Printable(c)))
	}
}

// pendingText describes a pending change and what it waits for.
func (v Group) pendingText(p client.GroupPending) (what, who string) {
	name := ""
	if p.Account != (ident.AccountID{}) {
		name = v.Called(p.Account)
		if p.Name != "" {
			name = refs.Shown(p.Name, p.Namesake, p.Account)
		}
	}
	switch sessionapi.WaitsFor(p) {
	case sessionapi.WaitsForApproval:
		arg := render.Quote(name)
		if p.Kind == "request" || p.Namesake { // a stranger can choose the name of a contact
			arg = p.Account.String()
		}
		who = "you: " + v.Command + " approve " + render.Quote(refs.GroupArg(v.Group)) + " " + arg
	case sessionapi.WaitsForDevice:
		who = "this device, while it is online"
	case sessionapi.WaitsForAdmin:
		who = "an admin's device to be online"
	default:
		who = "the cluster"
	}
	switch p.Kind {
	case "join":
		return "join this group", who
	case "request":
		return name + " asks to join", who
	case "return":
		return name + " lost their keys", who
	case "info":
		return "change the group's settings", who
	}
	return strings.TrimSpace(p.Kind + " " + name), who
}

func (v Group) writeLinks(w io.Writer, now time.Time) {
	if len(v.Links) == 0 {
		return
	}
	fmt.Fprintln(w)
	WriteGroupLinks(w, v.Group, now)
}

// WriteGroupLinks lists links of a group.
func WriteGroupLinks(w io.Writer, g client.Group, now time.Time) {
	t := render.NewTable("LINK", "USES LEFT", "UNTIL", "BY", "")
	for _, l := range g.Links {
		maker := ""
		if l.Maker != (ident.AccountID{}) {
			maker = refs.ShortAccount(l.Maker)
		}
		for _, m := range g.Members {
			if m.Account == l.Maker && m.Name != "" {
				maker = refs.Cell(m.Name)
			}
		}
		where := "shown only where it was made" // or on none, if its creation was interrupted
		if l.Link != "" {
			where = render.Shorten(l.Link, 28)
		}
		t.Row(ShortSerial(l.Serial), fmt.Sprint(l.Uses), render.Until(l.Expires, now), maker, where)
	}
	t.Write(w)
}

// ShortSerial returns the prefix of a link's serial number that commands accept.
func ShortSerial(n uint64) string { s := fmt.Sprint(n); return s[:min(len(s), 8)] }

// formText explains a group's form. It returns "" for the default form and an unknown one.
func formText(f client.GroupForm) string {
	switch f {
	case client.GroupPublic:
		return "public: anyone with a link joins at once"
	case client.GroupOwnKeys:
		return "own keys: nodes can tell members apart but not identify them"
	}
	return ""
}

// JoinCause returns why the last attempt to join failed, and whether the join waits for an admin.
func JoinCause(g client.Group) (why string, held bool) {
	for _, p := range g.Pending {
		if p.Kind == "join" {
			return p.Cause, p.Held
		}
	}
	return "", true
}

// WriteJoin prints the outcome of an attempt to join a group.
func WriteJoin(w io.Writer, st render.Style, g client.Group) {
	name := refs.SayGroup(g)
	if g.Stranded != nil {
		fmt.Fprintf(w, "%s %s is %s\n", st.Yellow("…"), name, StrandedText(g))
		return
	}
	switch g.Status {
	case client.GroupJoined:
		fmt.Fprintf(w, "%s you are in %s, with %s\n", st.Green("✓"), name,
			render.Count(CountMembers(g.Members), "member"))
	case client.GroupWaiting:
		why, held := JoinCause(g)
		if why != "" {
			fmt.Fprintf(w, "%s could not join %s directly: %s\n", st.Yellow("!"), name, render.Printable(why))
		}
		if held {
			fmt.Fprintf(w, "%s asked to join %s: one of its admins must be online to let you in\n",
				st.Yellow("…"), name)
		} else {
			fmt.Fprintf(w, "%s this device will join %s when the cluster responds\n", st.Yellow("…"), name)
		}
	default:
		fmt.Fprintf(w, "%s %s: %s\n", st.Yellow("…"), name, StatusText(g.Status))
	}
}

// LinkTerms says what a new link allows and how to revoke it. prefix is what is typed before a command.
func LinkTerms(g client.Group, l client.GroupLink, prefix string, now time.Time) string {
	text := fmt.Sprintf("valid for %s until %s; to revoke it: %sgroup link revoke %s %s",
		render.Count(l.Uses, "use"),
		render.Until(l.Expires, now), prefix, render.Quote(refs.GroupArg(g)), ShortSerial(l.Serial))
	if g.Form == client.GroupPublic {
		return "anyone with the link can join at once, and can read the group until it is revoked\n" + text
	}
	return text
}
