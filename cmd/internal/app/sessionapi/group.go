package sessionapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// Group is a closed or public group as one member sees it; kind group.
type Group struct {
	GroupID     string                `json:"group_id"`
	Name        string                `json:"name"`
	Description string                `json:"description"`
	Status      string                `json:"status"`
	Role        *string               `json:"role"` // of this account; null if it is not a member
	Form        *string               `json:"form"` // shared, own-keys or public; null if not known (yet)
	Generation  ident.GroupGeneration `json:"generation"`
	Commits     uint64                `json:"commits"`
	Expire      string                `json:"expire,omitempty"`      // as group expire takes it
	AdminsOnly  bool                  `json:"admins_only,omitempty"` // only admins and moderators can post
	Picture     int                   `json:"picture"`               // bytes
	Members     []GroupMember         `json:"members"`
	Pending     []GroupPending        `json:"pending"`
	Links       []GroupLink           `json:"links"`
	Banned      []string              `json:"banned"`
	Invitation  *GroupInvitation      `json:"invitation,omitempty"`
	Warning     string                `json:"warning,omitempty"`
	Cause       string                `json:"cause,omitempty"`   // why this account could not join
	Full        bool                  `json:"full,omitempty"`    // messages wait for room in its mailbox
	Exposed     bool                  `json:"exposed,omitempty"` // a removed device of this account can still read it
	// Admins and ReadmissionAt are set for the status returning: whom to ask, and from when no approval is needed.
	Admins        []string `json:"admins,omitempty"`
	ReadmissionAt *Millis  `json:"readmission_at,omitempty"`
	// when an admin was last active, if a member can take over
	AbandonedSince int64           `json:"abandoned_since,omitempty"`
	AdminWait      *GroupAdminWait `json:"admin_wait,omitempty"`
	TakeOver       *GroupTakeOver  `json:"take_over,omitempty"`
	Stranded       *GroupStranding `json:"stranded,omitempty"`
	// accounts whose removal a restore has undone; messages wait for an admin or group.send-anyway
	Revived []string     `json:"revived,omitempty"`
	Claims  []GroupClaim `json:"claims,omitempty"` // for an admin to answer with group.remove or group.keep
	// The following fields advise an admin, so that the group keeps two active ones.
	WantsSecondAdmin bool `json:"wants_second_admin,omitempty"` // this account is the only admin of a larger group
	// the other admins, if none has been active for 30 days, and since when
	InactiveAdmins []string `json:"inactive_admins,omitempty"`
	InactiveSince  *Millis  `json:"inactive_since,omitempty"`
	FormerAdmins   []string `json:"former_admins,omitempty"` // they were readmitted as ordinary members
}

// GroupClaim is a member's statement that an account was removed before a restore of the cluster.
type GroupClaim struct {
	By        string `json:"by"`
	AccountID string `json:"account_id"`
}

// GroupStranding describes a group that has yet to move from a lost cluster.
type GroupStranding struct {
	MembersFrom Millis `json:"members_from"` // from when any member can continue it with group.take-over
	// a member who has continued it; answer with group.join or group.decline
	OfferedBy string `json:"offered_by,omitempty"`
}

// GroupTakeOver is a member's pending take-over of a group.
type GroupTakeOver struct {
	AccountID string `json:"account_id"`
	Name      string `json:"name"`
	At        int64  `json:"at"` // when it takes effect, unless an admin returns
}

// Groups lists an account's groups; kind group.list.
type Groups struct {
	Groups []Group `json:"groups"`
}

// GroupMember is a member of a group or a person invited to it.
type GroupMember struct {
	AccountID  string `json:"account_id"`
	Name       string `json:"name"`
	Role       string `json:"role"`
	Status     string `json:"status"`
	Unverified bool   `json:"unverified,omitempty"`
	// queued, sent, delivered, declined, failed or joined
	Invitation string `json:"invitation,omitempty"`
	// an admin has passed the name on
	NameUnconfirmed bool `json:"name_unconfirmed,omitempty"`
	// the name looks like that of a contact or another member
	Namesake bool `json:"namesake,omitempty"`
	// a member who is invited only because they have yet to come to a continued cluster
	Moving bool `json:"moving,omitempty"`
}

// GroupPending is a change to a group that has not taken effect yet.
type GroupPending struct {
	Kind      string `json:"kind"`
	AccountID string `json:"account_id,omitempty"`
	Name      string `json:"name,omitempty"`
	Since     Millis `json:"since"`
	WaitsFor  string `json:"waits_for"` // cluster, device, approval or admin
	Cause     string `json:"cause,omitempty"`
}

// GroupLink is a link by which people join a group.
type GroupLink struct {
	Serial  string `json:"serial"` // 64 bits, too large for a number in some JSON readers
	Expires Millis `json:"expires"`
	Uses    int    `json:"uses"`
	Link    string `json:"link,omitempty"`
	WebLink string `json:"web_link,omitempty"` // the same for a phone, if the cluster has a web app
	Maker   string `json:"maker,omitempty"`    // account ID, if it is known
}

// GroupInvitation says who invites this account to a group.
type GroupInvitation struct {
	From     string `json:"from"`
	FromName string `json:"from_name"`
	Expires  Millis `json:"expires"`
}

// What a pending change waits for.
const (
	WaitsForCluster  = "cluster"  // the group's log does not hold this device's change yet
	WaitsForDevice   = "device"   // this account's device admits them automatically
	WaitsForApproval = "approval" // an admin must approve
	WaitsForAdmin    = "admin"    // an admin's device must admit this account
)

// WaitsFor returns what a pending change waits for, as one of the constants above.
func WaitsFor(p client.GroupPending) string {
	switch {
	case p.Kind == "join" && p.Held:
		return WaitsForAdmin
	case p.Kind != "request" && p.Kind != "return":
		return WaitsForCluster
	case p.Held:
		return WaitsForApproval
	}
	return WaitsForDevice
}

// GroupOf returns the document for a group; name returns an account's display name.
func GroupOf(g client.Group, name func(ident.AccountID) string) Group {
	d := Group{
		GroupID: g.ID.String(), Name: g.Name, Description: g.Description, Status: string(g.Status),
		Generation: g.Generation, Commits: g.Commits, AdminsOnly: g.AdminsOnly,
		Picture: len(g.Picture), Warning: g.Warning, Cause: g.Cause, Full: g.Full, Exposed: g.Exposed,
		Members: []GroupMember{},
		Pending: []GroupPending{}, Links: []GroupLink{}, Banned: []string{},
	}
	for _, id := range g.Admins {
		d.Admins = append(d.Admins, id.String())
	}
	for _, id := range g.Revived {
		d.Revived = append(d.Revived, id.String())
	}
	for _, claim := range g.Claims {
		d.Claims = append(d.Claims, GroupClaim{By: claim.By.String(), AccountID: claim.Account.String()})
	}
	d.WantsSecondAdmin = g.Advice.SecondAdmin
	for _, id := range g.Advice.Inactive {
		d.InactiveAdmins = append(d.InactiveAdmins, id.String())
	}
	if !g.Advice.InactiveSince.IsZero() {
		d.InactiveSince = new(Millis(g.Advice.InactiveSince))
	}
	for _, id := range g.Advice.Former {
		d.FormerAdmins = append(d.FormerAdmins, id.String())
	}
	if !g.ReadmissionAt.IsZero() {
		d.ReadmissionAt = new(Millis(g.ReadmissionAt))
	}
	if !g.AbandonedSince.IsZero() {
		d.AbandonedSince = g.AbandonedSince.UnixMilli()
	}
	if w := g.AdminWait; w != nil {
		d.AdminWait = &GroupAdminWait{KeysLost: w.KeysLost, TakeOverFrom: Millis(w.TakeOverFrom)}
	}
	if s := g.Stranded; s != nil {
		d.Stranded = &GroupStranding{MembersFrom: Millis(s.MembersFrom)}
		if g.Offered() {
			d.Stranded.OfferedBy = s.OfferedBy.String()
		}
	}
	if t := g.TakeOver; t != nil {
		d.TakeOver = &GroupTakeOver{AccountID: t.By.String(), Name: name(t.By), At: t.At.UnixMilli()}
	}
	if g.Role != "" {
		role := string(g.Role)
		d.Role = &role
	}
	if g.Form != "" {
		form := string(g.Form)
		d.Form = &form
	}
	if g.Timer.After > 0 {
		d.Expire = FormatTimer(g.Timer)
	}
	for _, m := range SortedMembers(g.Members) {
		d.Members = append(d.Members,
			GroupMember{AccountID: m.Account.String(), Name: m.Name, Role: string(m.Role), Status: m.Status,
				Unverified: m.Unverified, Invitation: m.Invitation, NameUnconfirmed: m.NameUnconfirmed,
				Namesake: m.Namesake, Moving: m.Moving})
	}
	for _, p := range g.Pending {
		e := GroupPending{Kind: p.Kind, Since: Millis(p.Since), WaitsFor: WaitsFor(p), Cause: p.Cause}
		if p.Account != (ident.AccountID{}) {
			e.AccountID, e.Name = p.Account.String(), cmp.Or(p.Name, name(p.Account))
		}
		d.Pending = append(d.Pending, e)
	}
	for _, l := range g.Links {
		d.Links = append(d.Links, GroupLinkOf(l))
	}
	for _, id := range g.Banned {
		d.Banned = append(d.Banned, id.String())
	}
	if i := g.Invitation; i != nil {
		d.Invitation = &GroupInvitation{From: i.From.String(), FromName: name(i.From),
			Expires: Millis(i.Expires)}
	}
	return d
}

// GroupLinkOf returns the document for a link.
func GroupLinkOf(l client.GroupLink) GroupLink {
	d := GroupLink{Serial: fmt.Sprint(l.Serial), Expires: Millis(l.Expires), Uses: l.Uses, Link: l.Link,
		WebLink: l.WebLink}
	if l.Maker != (ident.AccountID{}) {
		d.Maker = l.Maker.String()
	}
	return d
}

// SortedMembers orders members by decreasing rights and then by name. Invited people come last.
func SortedMembers(all []client.GroupMember) []client.GroupMember {
	rank := func(m client.GroupMember) int {
		switch {
		case m.Status == "invited":
			return 3
		case m.Role == client.RoleAdmin:
			return 0
		case m.Role == client.RoleModerator:
			return 1
		}
		return 2
	}
	out := slices.Clone(all)
	slices.SortStableFunc(out, func(x, y client.GroupMember) int {
		if d := rank(x) - rank(y); d != 0 {
			return d
		}
		return strings.Compare(strings.ToLower(x.Name), strings.ToLower(y.Name))
	})
	return out
}

// GroupDeclined names a group whose invitation was declined; kind group.declined.
type GroupDeclined struct {
	GroupID string `json:"group_id"`
}

// GroupLinks are the open links of a group; kind group.links.
type GroupLinks struct {
	GroupID string      `json:"group_id"`
	Links   []GroupLink `json:"links"`
}

// GroupLinkMade is a new link of a group; kind group.link.
type GroupLinkMade struct {
	GroupID string `json:"group_id"`
	GroupLink
}

// GroupAdminWait is set while a group seems to have no working admin, and no member can take over yet.
type GroupAdminWait struct {
	KeysLost     bool   `json:"keys_lost,omitempty"` // otherwise the admins are only away
	TakeOverFrom Millis `json:"take_over_from"`
}
