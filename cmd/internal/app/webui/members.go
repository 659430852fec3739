package webui

import (
	"cmp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	views "github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// person is a row in a list of people.
type person struct {
	ID, Name, Username string
	Avatar             avatar
	Role, Status       string // in a group
	IsMe               bool
	ShortID            string // set if the name alone does not identify the person
	Group              string // the name of a shared group, for somebody who is no contact
	Unconfirmed        bool   // the name is only an admin's word
}

var memberLabels = map[string]string{"invited": msg("Invited"), "removing": msg("Being removed"), "moving": msg("Not moved yet"),
	string(client.RoleAdmin): msg("Admin"), string(client.RoleModerator): msg("Moderator")}

// Label returns the ID of the message for a member's status or role, or "" for an ordinary member.
func (who person) Label() string { return cmp.Or(memberLabels[who.Status], memberLabels[who.Role]) }

// Person describes an account.
func (p *page) Person(id ident.AccountID) person {
	contact := p.personIn(p.ctx, p.Conversation, id)
	name := p.Name(id)
	who := person{ID: id.String(), Name: name, Username: contact.Username, IsMe: id == p.me,
		Unconfirmed: contact.NameUnconfirmed}
	if who.IsMe {
		name = p.Me.Name
	}
	who.Avatar = p.Avatar(who.ID, name)
	return who
}

// rankedMembers returns a group's members: the account itself, admins, moderators, and then the others. Those with a name come
// first in each part.
func (k *call) rankedMembers(g *client.Group) []client.GroupMember {
	type ranked struct {
		client.GroupMember
		rank int
		key  string
	}
	all := make([]ranked, len(g.Members))
	for i, m := range g.Members {
		rank := 2 * slices.Index([]client.GroupRole{client.RoleAdmin, client.RoleModerator}, m.Role)
		if rank < 0 {
			rank = 4
		}
		if m.Name == "" {
			rank++
		}
		if m.Account == k.me {
			rank = -1
		}
		all[i] = ranked{m, rank, naming.Fold(m.Name)}
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Or(a.rank-b.rank, strings.Compare(a.key, b.key)) })
	members := make([]client.GroupMember, len(all))
	for i := range all {
		members[i] = all[i].GroupMember
	}
	return members
}

// Members returns all members of a group, in the order of rankedMembers.
func (p *page) Members(g *client.Group) []person { return p.describeMembers(p.rankedMembers(g)) }

func (p *page) describeMembers(members []client.GroupMember) (out []person) {
	for _, m := range members {
		who := p.Person(m.Account)
		who.Role, who.Status = string(m.Role), views.MemberStatus(m)
		out = append(out, who)
	}
	return out
}

// A group's details show up to fewMembers. The panel of members grows by memberPage when the user scrolls to its end.
const (
	fewMembers = 12
	memberPage = 60
)

// memberList is the beginning of a list of members.
type memberList struct {
	People []person
	More   bool
}

// FirstMembers returns the members for a group's details.
func (p *page) FirstMembers(g *client.Group) memberList {
	members := p.rankedMembers(g)
	if len(members) <= fewMembers {
		return memberList{People: p.describeMembers(members)}
	}
	return memberList{p.describeMembers(members[:fewMembers/2]), true}
}

// FoundMembers returns the members that match the panel's search.
func (p *page) FoundMembers(g *client.Group) memberList {
	members := p.rankedMembers(g)
	if typed := strings.TrimPrefix(strings.TrimSpace(p.MemberSearch), "@"); typed != "" {
		members = slices.DeleteFunc(members, func(m client.GroupMember) bool {
			contact, _ := p.c.Contact(m.Account).Get(p.ctx) // a group's member may be unknown
			named := matches(m.Name, typed) || matches(contact.Name, typed) || matches(contact.Username, typed)
			return !named && !strings.HasPrefix(m.Account.String(), strings.TrimSuffix(strings.ToLower(typed), "…"))
		})
	}
	shown := min(len(members), memberPage*(1+p.PanelPages))
	return memberList{p.describeMembers(members[:shown]), shown < len(members)}
}

// Member returns one member of the open group.
func (p *page) Member(id string) (who person, err error) {
	account, err := ident.ParseAccountID(id)
	who = p.Person(account)
	if p.Current != nil && p.Current.Group != nil {
		for _, m := range p.Current.Group.Members {
			if m.Account == account {
				who.Role, who.Status = string(m.Role), views.MemberStatus(m)
			}
		}
	}
	return who, err
}

// Applicant describes the sender of a request to join. Anybody can choose a member's name, so the ID stays beside it.
func (p *page) Applicant(request client.GroupPending) person {
	who := p.Person(request.Account)
	if request.Kind == "return" || request.Name == "" {
		return who
	}
	who.Name, who.ShortID = plain.Line(request.Name), refs.ShortAccount(request.Account)
	who.Avatar = p.Avatar(who.ID, who.Name)
	return who
}

// Applicants names those who wait for the user's approval to join the open group.
func (p *page) Applicants() string {
	var waiting []ident.AccountID
	names := map[ident.AccountID]string{}
	for _, request := range p.Current.Group.Pending {
		if request.Held && request.Kind == "request" {
			waiting = append(waiting, request.Account)
			if request.Name != "" {
				names[request.Account] = render.Shorten(refs.Shown(plain.Line(request.Name), request.Namesake, request.Account), refs.NameCells)
			}
		}
	}
	return p.listNames(waiting, func(id ident.AccountID) (string, bool) {
		if names[id] == "" {
			return refs.ShortAccount(id), false
		}
		return naming.Spoken(names[id]), true
	})
}

// listMembers sends the page the members that can be mentioned in the open group; see mentions.js.
func (k *call) listMembers(v *view) {
	id, err := ident.ParseGroupID(v.Conversation)
	if err != nil {
		return
	}
	g, _ := k.c.Group(id).Get(k.ctx) // a group that is gone has no members
	members := []map[string]string{}
	for _, m := range k.rankedMembers(&g) {
		if m.Account != k.me {
			members = append(members, map[string]string{"id": m.Account.String(), "name": k.ownName(v.Conversation, m.Account),
				"label": k.nameIn(k.ctx, v.Conversation, m.Account)})
		}
	}
	if g.Moderates() {
		members = append(members, map[string]string{"id": "", "name": refs.Everybody.Name, "label": k.T("Everybody (@all)")})
	}
	k.tab.command("members", map[string]any{"peer": v.Conversation, "members": members})
}

// maxShared is the number of shared groups that a sentence names.
const maxShared = 3

// SharedGroups returns a sentence that names the groups which the user shares with an account, or "".
func (p *page) SharedGroups(id ident.AccountID) string {
	all, _ := p.c.Groups(p.ctx) // a failed store ends the process
	var names []string
	for _, g := range all {
		isMember := func(m client.GroupMember) bool { return m.Account == id && m.Status == "member" }
		if g.Status == client.GroupJoined && slices.ContainsFunc(g.Members, isMember) {
			var c chat
			p.describeChat(&c, client.Conversation{ID: g.ID.String(), Type: "group", Name: g.Name})
			names = append(names, c.Title)
		}
	}
	switch {
	case len(names) == 0:
		return ""
	case len(names) > maxShared:
		return p.T("You are both in {count} groups, among them {groups}.", "count", len(names),
			"groups", p.joinNames(names[:maxShared]))
	}
	return p.T("You are both in {groups}.", "groups", p.joinNames(names))
}
