package chat

import (
	"fmt"
	"io"
	"slices"
	"strings"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// groupRows returns the actions that the account's role allows in a group.
func (m *Model) groupRows(id string) (out []row, err error) {
	group := sessionapi.GroupRequest{Group: id}
	g, err := m.svc.ShowGroup(m.ctx, group)
	if err != nil {
		return nil, err
	}
	if g.Status == client.GroupInvited {
		return []row{m.closes("Join", "accept the invitation", m.join(id)),
			m.closes("Decline", "", change(m.svc.DeclineInvitation, group)), {}}, nil
	}
	out = append(m.strandedRows(g), m.revivedRows(g)...)
	members := func() tea.Cmd { return m.show(m.membersMenu(id)) }
	if len(g.Members) > 0 { // they are unknown without the group's keys
		out = append(out, row{left: "Members", right: render.Count(len(g.Members), "member"), choose: members})
	}
	out = append(out,
		m.does("About the group", g.Description, report(m.svc.ShowGroup, group,
			func(w io.Writer, st render.Style, g view.Group) { g.Write(w, st, m.now()) })),
		m.does("Pinned messages", "", report(m.svc.PinnedMessages, group, m.writePinned)))
	if g.Role == client.RoleAdmin {
		out = append(out, row{left: "Add a member", choose: func() tea.Cmd { return m.show(m.addMenu(id)) }},
			m.does("Create a link", "anyone with it can ask to join",
				report(m.svc.CreateLink, sessionapi.GroupLinkRequest{Group: id}, m.writeLink)),
			m.asks("Rename", g.Name, "name", func(name string) task {
				return change(m.svc.RenameGroup, sessionapi.GroupRenameRequest{Group: id, Name: name})
			}),
			m.asks("Describe", g.Description, "text", func(text string) task {
				return change(m.svc.DescribeGroup, sessionapi.GroupDescribeRequest{Group: id, Text: text})
			}), m.postingRow(g))
		if g.Full {
			out = append(out, m.confirms("Clear the mailbox", "it is full",
				"Clear the mailbox? Members lose the messages that they have not fetched.",
				change(m.svc.ClearGroupMailbox, group)))
		}
	}
	question := "Leave the group?"
	if len(g.Links) > 0 {
		question += " Any links that you made to it end."
	}
	return append(out, m.confirms("Leave the group", "", question, change(m.svc.LeaveGroup, group)), row{}), nil
}

// postingRow switches between the two settings of who can post.
func (m *Model) postingRow(g view.Group) row {
	r, state := sessionapi.GroupPostingRequest{Group: g.ID.String(), Who: "admins"}, "off"
	if g.AdminsOnly {
		r.Who, state = "all", "on"
	}
	return m.does("Only admins can post", state, change(m.svc.SetGroupPosting, r))
}

// strandedRows returns the actions for a group that has yet to move from a lost cluster.
func (m *Model) strandedRows(g view.Group) []row {
	group := sessionapi.GroupRequest{Group: g.ID.String()}
	switch {
	case g.Offered():
		return []row{m.closes("Accept", refs.Say(g.Called(g.Stranded.OfferedBy))+" continues the group as its admin", m.join(group.Group)),
			m.closes("Decline", "", change(m.svc.DeclineInvitation, group))}
	case g.CanContinue(m.now()):
		return []row{m.confirms("Continue the group", view.StrandedText(g.Group),
			"Continue the group here, as its admin? It cannot move back.", change(m.svc.TakeOverGroup, group))}
	case g.Stranded != nil:
		return []row{{left: "Messages stay queued", right: view.StrandedText(g.Group)}}
	}
	return nil
}

// revivedRows returns the answers to a removal that a restore has undone.
func (m *Model) revivedRows(g view.Group) (out []row) {
	id := g.ID.String()
	if len(g.Revived) > 0 {
		var names []string
		for _, who := range g.Revived {
			names = append(names, refs.Say(g.Called(who)))
		}
		out = append(out, row{left: view.RevivedText(g.Called(g.Revived[0])), head: true}, m.confirms("Send anyway", "",
			"Let "+strings.Join(names, ", ")+" read your messages?", change(m.svc.SendToGroupAnyway, sessionapi.GroupRequest{Group: id})))
	}
	for _, claim := range g.Claims {
		name, why := refs.Say(g.Called(claim.Account)), view.ClaimText(g.Called(claim.By), g.Called(claim.Account))
		remove := sessionapi.GroupRemoveRequest{Group: id, Members: []string{claim.Account.String()}}
		out = append(out, row{left: why, head: true},
			m.confirms("Remove "+name, "", "Remove "+name+" from the group?", change(m.svc.RemoveMembers, remove)),
			m.does("Keep "+name, "", change(m.svc.KeepMember, sessionapi.GroupKeepRequest{Group: id, Member: claim.Account.String()})))
	}
	return out
}

func (m *Model) join(link string) task {
	return report(m.svc.JoinGroup, sessionapi.GroupJoinRequest{Link: link},
		func(w io.Writer, st render.Style, g view.Group) { view.WriteJoin(w, st, g.Group) })
}

func (m *Model) writePinned(w io.Writer, st render.Style, pinned []client.Message) {
	if len(pinned) == 0 {
		fmt.Fprintln(w, "nothing is pinned")
	}
	for _, msg := range pinned {
		view.WriteMessage(w, st, msg, view.Place{}, m.now())
	}
}

// writeLink prints enough lines for a page, which stays open while the link is copied.
func (m *Model) writeLink(w io.Writer, _ render.Style, l service.NewLink) {
	fmt.Fprintf(w, "Link to %s:\n\n%s\n\n%s\n", refs.SayGroup(l.Group), l.Link.Link,
		view.LinkTerms(l.Group, l.Link, "/", m.now()))
}

func (m *Model) membersMenu(id string) *menu {
	return &menu{title: "Members", hint: "enter writes  p promote  d demote  x remove  a approve",
		fill: func(string) (out []row, err error) {
			g, err := m.svc.ShowGroup(m.ctx, sessionapi.GroupRequest{Group: id})
			if err != nil {
				return nil, err
			}
			for _, p := range g.Members {
				out = append(out, m.memberRow(g, p))
			}
			for _, p := range g.Pending {
				if p.Kind == "request" || p.Kind == "return" {
					approve := m.does("Approve", "", change(m.svc.ApproveMember,
						sessionapi.GroupMemberRequest{Group: id, Member: p.Account.String()}))
					out = append(out, row{left: strings.TrimSpace(p.Name + " " + refs.ShortAccount(p.Account)), right: "asks to join",
						keys: map[string]func() tea.Cmd{"a": approve.choose}})
				}
			}
			return out, nil
		}}
}

func (m *Model) memberRow(g view.Group, p client.GroupMember) row {
	id, who, name := g.ID.String(), p.Account.String(), refs.Shown(p.Name, p.Namesake, p.Account)
	r := row{left: name, right: string(p.Role), choose: func() tea.Cmd { return m.open(who, 0) }}
	if p.Status != "member" {
		r.right = view.MemberStatus(p)
	}
	if g.Role == client.RoleAdmin && p.Account != m.account().ID {
		promote := change(m.svc.Promote, sessionapi.GroupPromoteRequest{Group: id, Member: who})
		demote := change(m.svc.Demote, sessionapi.GroupDemoteRequest{Group: id, Member: who})
		remove := change(m.svc.RemoveMembers, sessionapi.GroupRemoveRequest{Group: id, Members: []string{who}})
		r.keys = map[string]func() tea.Cmd{
			"p": m.does("Promote", "", promote).choose,
			"d": m.does("Demote", "", demote).choose,
			"x": m.confirms("Remove "+name, "", "Remove "+name+"? The group gets new keys.", remove).choose,
		}
		mayHaveMade := func(l client.GroupLink) bool { return l.Maker == p.Account || l.Maker == ident.AccountID{} }
		if slices.ContainsFunc(g.Links, mayHaveMade) {
			r.keys["x"] = func() tea.Cmd { return m.show(m.removalMenu(id, who, name)) }
		}
	}
	return r
}

// removalMenu removes a member who may have made links.
func (m *Model) removalMenu(id, who, name string) *menu {
	remove := func(revoke bool) task {
		r := sessionapi.GroupRemoveRequest{Group: id, Members: []string{who}, KeepLinks: !revoke}
		return change(m.svc.RemoveMembers, r)
	}
	return &menu{title: "Remove " + name + "?", fill: func(string) ([]row, error) {
		return []row{m.closes("Remove, and revoke their links", "", remove(true)),
			m.closes("Remove, and keep their links", "anyone with one can still join", remove(false))}, nil
	}}
}

// addMenu lists the contacts that can be invited to a group.
func (m *Model) addMenu(id string) *menu {
	return &menu{title: "Add to the group", ask: asking("name: "), hint: "enter invites",
		fill: func(typed string) (out []row, err error) {
			all, err := m.svc.ListContacts(m.ctx, none)
			for _, p := range all {
				if name := refs.ContactName(p); naming.Contains(name, typed) && !p.Blocked {
					out = append(out, m.closes(name, "", change(m.svc.AddMembers,
						sessionapi.GroupAddRequest{Group: id, Members: []string{p.ID.String()}})))
				}
			}
			return out, err
		}}
}
