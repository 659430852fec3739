package webui

import (
	"cmp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

// mayBecomeContact reports whether a member is offered as a new contact.
func (k *call) mayBecomeContact(m client.GroupMember) bool {
	if m.Account == k.me || m.Status != "member" || m.Unverified || m.NameUnconfirmed {
		return false
	}
	c, _ := k.c.Contact(m.Account).Get(k.ctx) // an unknown account has none of these marks
	return !c.Approved && !c.Blocked && !c.Contested && !c.Deleted
}

// HasNewContacts reports whether NewContacts returns anybody.
func (p *page) HasNewContacts(g *client.Group) bool {
	return g.Status == client.GroupJoined && slices.ContainsFunc(g.Members, p.mayBecomeContact)
}

// NewContacts returns the members of a group who can be added as contacts, sorted by name.
func (p *page) NewContacts(g *client.Group) (out []person) {
	for _, m := range g.Members {
		if p.mayBecomeContact(m) {
			out = append(out, p.Person(m.Account))
		}
	}
	slices.SortStableFunc(out, func(a, b person) int { return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	return out
}

// addMembersAsContacts adds the members whom the user has chosen, if they are still eligible. One that fails does not
// stop the others.
func (k *call) addMembersAsContacts() error {
	id, err := ident.ParseGroupID(k.args.Get("group"))
	if err != nil {
		return err
	}
	g, err := k.c.Group(id).Get(k.ctx)
	if err != nil {
		return err
	}
	var failure error
	added := 0
	for _, m := range g.Members {
		if !slices.Contains(k.args["member"], m.Account.String()) || !k.mayBecomeContact(m) {
			continue
		}
		err := k.addWithoutChat(m.Account)
		if err == nil {
			added++
		}
		failure = cmp.Or(failure, err)
	}
	if added > 0 {
		k.toast(k.T("Contacts added: {number}", "number", added))
	}
	return failure
}

// addWithoutChat adds a contact, and keeps an empty chat with them out of the list.
func (k *call) addWithoutChat(id ident.AccountID) error {
	_, unlisted := k.c.Conversation(id).Get(k.ctx)
	if _, err := k.svc.AddContact(k.ctx, sessionapi.ContactAddRequest{ID: id.String()}); err != nil || unlisted == nil {
		return err
	}
	return k.c.Conversation(id).Hide(k.ctx)
}
