package webui

import (
	"cmp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// maxNamed is the number of people that a sentence names. It counts the others.
const maxNamed = 3

// isNamed reports whether an account is shown as more than its ID.
func (k *call) isNamed(contact client.Contact) bool {
	return contact.ID == k.me || contact.Nick != "" || contact.Name != "" || contact.Username != ""
}

// hasName is isNamed for an account in the open conversation.
func (p *page) hasName(id ident.AccountID) bool {
	return p.isNamed(p.personIn(p.ctx, p.Conversation, id))
}

// someNames lists people in a sentence: "Alice, Bob and Carol", "Alice, Bob and 12 others", or "14 people". An ID stands
// only alone.
func (p *page) someNames(people []ident.AccountID) string {
	return p.listNames(people, func(id ident.AccountID) (string, bool) {
		if id == p.me {
			return p.Name(id), true
		}
		contact := p.personInNotice(p.Conversation, id)
		name, _ := p.nameOf(contact)
		return name, p.isNamed(contact)
	})
}

// listNames is someNames with a function that also reports whether its result is more than an ID.
func (k *call) listNames(people []ident.AccountID, name func(ident.AccountID) (string, bool)) string {
	var names []string
	for _, id := range people {
		if len(people) > maxNamed && len(names) == maxNamed-1 {
			break
		}
		if shown, named := name(id); named || len(people) == 1 {
			names = append(names, k.language().Isolate(shown))
		}
	}
	comma := k.T(", #between the names in a list")
	switch last := len(names) - 1; {
	case len(people) <= 1:
		return strings.Join(names, "")
	case len(names) == 0:
		return k.T("{count} people", "count", len(people))
	case len(names) < len(people):
		return k.T("{names} and {count} others", "names", strings.Join(names, comma), "count", len(people)-len(names))
	default:
		return k.T("{names} and {name}", "names", strings.Join(names[:last], comma), "name", names[last])
	}
}

// Roll returns the names of all people: the user first, then alphabetically, and IDs last.
func (p *page) Roll(people []ident.AccountID) []string {
	type entry struct {
		rank      int
		key, name string
	}
	all := make([]entry, len(people))
	for i, id := range people {
		all[i] = entry{1, naming.Fold(strings.Trim(p.Name(id), "\u2068")), p.Name(id)}
		if id == p.me {
			all[i].rank = 0
		} else if !p.hasName(id) {
			all[i].rank = 2
		}
	}
	slices.SortFunc(all, func(a, b entry) int { return cmp.Or(a.rank-b.rank, strings.Compare(a.key, b.key)) })
	names := make([]string, len(all))
	for i := range all {
		names[i] = all[i].name
	}
	return names
}

// readers is client.Readers for the dialog of a message.
type readers struct {
	Read            []ident.AccountID
	Unread, Unknown int
}

// Readers returns who has read the message in a group, or nil.
func (b *bubble) Readers() (*readers, error) {
	found, err := b.page.c.Message(b.Message.Ref()).Readers(b.page.ctx)
	if found == nil {
		return nil, err
	}
	out := &readers{Unread: found.Unread, Unknown: found.Unknown}
	for _, r := range found.Read {
		out.Read = append(out.Read, r.Account)
	}
	return out, nil
}
