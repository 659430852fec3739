package webui

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// A fellow is a member of one of the user's groups who is no contact. Anybody can choose a name, so lists keep fellows apart from
// contacts, and show the group.
type fellow struct {
	id              ident.AccountID
	name, groupName string
	group           ident.GroupID // the smallest that the user shares with them
}

// fellows returns those whose names contain typed, sorted by name. Members without a name cannot be told apart, and are left out.
func (k *call) fellows(typed string) (out []fellow) {
	groups, _ := k.c.Groups(k.ctx) // a failed store ends the process
	contacts, _ := k.c.Contacts(k.ctx)
	skip := map[ident.AccountID]bool{k.me: true}
	for _, c := range contacts {
		skip[c.ID] = true
	}
	slices.SortStableFunc(groups, func(a, b client.Group) int { return len(a.Members) - len(b.Members) })
	for _, g := range groups {
		if g.Status != client.GroupJoined {
			continue
		}
		for _, m := range g.Members {
			if !skip[m.Account] && m.Status == "member" && m.Name != "" && matches(m.Name, typed) {
				skip[m.Account] = true
				out = append(out, fellow{m.Account, naming.Fold(m.Name), g.Name, g.ID})
			}
		}
	}
	slices.SortFunc(out, func(a, b fellow) int {
		return cmp.Or(strings.Compare(a.name, b.name), slices.Compare(a.id[:], b.id[:]))
	})
	return out
}

func (p *page) describeFellow(f fellow) person {
	contact := p.personIn(p.ctx, f.group.String(), f.id)
	name, _ := p.nameOf(contact)
	return person{ID: f.id.String(), Name: name, Username: contact.Username, Avatar: p.Avatar(f.id.String(), name),
		Group: cmp.Or(plain.Line(f.groupName), p.T("Group"))}
}

// Fellows returns the members of the user's groups who are neither contacts nor in group, which may be nil.
func (p *page) Fellows(group *client.Group) (out []person) {
	present := map[ident.AccountID]bool{}
	if group != nil {
		for _, m := range group.Members {
			present[m.Account] = true
		}
	}
	for _, f := range p.fellows("") {
		if !present[f.id] {
			out = append(out, p.describeFellow(f))
		}
	}
	return out
}

// Fellow returns the fellow with an ID, or nil.
func (p *page) Fellow(id string) *person {
	for _, f := range p.fellows("") {
		if f.id.String() == id {
			return new(p.describeFellow(f))
		}
	}
	return nil
}

// Invitees returns the people who can be added to group, which may be nil: contacts, and then fellows.
func (p *page) Invitees(group *client.Group) ([]person, error) {
	contacts, err := p.Contacts(false, group)
	return append(contacts, p.Fellows(group)...), err
}

// foundPeople returns the sections of the main search for the people who match it and are not listed yet. It reports whether
// a section was cut off at limit.
func (p *page) foundPeople(listed map[string]bool, limit int) (out []fragment, more bool) {
	section := func(heading string, people []person) {
		if len(people) > 0 {
			out = append(out, fragment{heading, "list-heading", heading})
		}
		for _, who := range people {
			out = append(out, fragment{"person" + who.ID, "list-person", who})
		}
		more = more || len(people) == limit
	}
	typed := strings.TrimPrefix(strings.TrimSpace(p.Search), "@")
	var contacts, fellows []person
	all, _ := p.c.Contacts(p.ctx) // a failed store ends the process
	for _, c := range all {
		named := slices.ContainsFunc([]string{c.Nick, c.Name, c.Known, c.Username}, func(name string) bool { return matches(name, typed) })
		if named && !c.Blocked && !listed[c.ID.String()] && len(contacts) < limit {
			contacts = append(contacts, p.describeContact(c))
		}
	}
	for _, f := range p.fellows(typed) {
		if !listed[f.id.String()] && len(fellows) < limit {
			fellows = append(fellows, p.describeFellow(f))
		}
	}
	section(p.T("Contacts"), contacts)
	section(p.T("In your groups"), fellows)
	return out, more
}

// writeToName opens the conversation with the contact or group that a name stands for. For a fellow it asks first, and only a
// name that resembles nobody's is looked up as a username.
func (k *call) writeToName(typed string) error {
	known, whole, err := k.known(typed)
	if err != nil {
		return err
	}
	var fellows []fellow
	if !whole {
		fellows = k.fellows(typed)
	}
	switch {
	case len(fellows) > 1, len(fellows) == 1 && known != nil:
		return problem("Several people match “{name}”; choose one from the list", "name", typed)
	case len(fellows) == 1:
		k.showDialog("fellow", url.Values{"member": {fellows[0].id.String()}})
	case known != nil:
		k.show(known.String())
	default:
		return k.writeTo("@" + typed)
	}
	return nil
}

// replyPrivately opens the direct conversation with the author of a group's message, and quotes that message. The author
// becomes a contact only once the reply is sent.
func (k *call) replyPrivately() error {
	m, err := k.message(k.args.Get("message"))
	if err != nil {
		return err
	}
	k.tab.post(func() {
		k.tab.dispatch(request{Do: "open", Args: url.Values{"peer": {m.From.String()}, "alone": {""}, "end": {""}}})
		k.tab.dispatch(request{Do: "reply", Args: url.Values{"message": {m.Ref().String()}}})
	})
	return nil
}
