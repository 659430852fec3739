package refs

import (
	"context"
	"strings"
	"sync"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/username"
)

// ContactName returns a contact's nickname, their own name, their username or their short ID. A namesake is marked.
func ContactName(p client.Contact) string {
	switch {
	case p.Nick != "":
		return p.Nick
	case p.Namesake:
		return Shown(p.Name, true, p.ID)
	case username.HasMark(p.Name) && p.Name != "@"+p.Username: // it would pass for a verified username
		return `"` + p.Name + `"`
	case p.Name != "":
		return p.Name
	case p.Username != "":
		return "@" + p.Username
	}
	return ShortAccount(p.ID)
}

// MarkedCells is the width to which a marked name is cut, so that its mark stays visible.
const MarkedCells = 16

// Shown returns the name that the client has given for an account, with its short ID if it is a namesake or has no name.
func Shown(name string, namesake bool, id ident.AccountID) string {
	switch {
	case name == "":
		return ShortAccount(id)
	case namesake:
		return naming.Marked(render.Shorten(render.Printable(name), MarkedCells), ShortAccount(id))
	}
	return name
}

// Author formats the name of a message's author for use in a sentence.
func Author(m *client.Message) string {
	switch {
	case m.Mine:
		return "me"
	case m.FromName == "":
		return ShortAccount(m.From)
	case m.FromNamesake:
		return naming.Marked(Say(m.FromName), ShortAccount(m.From))
	}
	return Say(m.FromName)
}

// NameCells is the maximum width of a name in lines and tables.
const NameCells = 30

// Say formats a name for use in a sentence; see naming.Spoken. A long name is truncated so that it cannot
// wrap.
func Say(name string) string {
	return naming.Spoken(render.Shorten(render.Printable(name), NameCells))
}

// Cell formats a name for a table. A name with parentheses is quoted, so that it cannot imitate the labels
// that follow it.
func Cell(name string) string {
	if strings.Contains(name, "(") {
		return Say(name)
	}
	return render.Shorten(name, NameCells)
}

// SayGroup formats a group's name for use in a sentence.
func SayGroup(g client.Group) string {
	if g.Name == "" {
		return GroupLabel(g)
	}
	return "#" + Say(g.Name)
}

// GroupLabel returns a group's name with # in front, or its short ID.
func GroupLabel(g client.Group) string {
	if g.Name == "" {
		return g.ID.Short() + "…"
	}
	return "#" + g.Name
}

// GroupArg returns the argument that names a group in a command.
func GroupArg(g client.Group) string {
	if g.Name == "" {
		return g.ID.String()
	}
	return g.Name
}

// Called returns an account's nickname, its own name, or its short ID.
func Called(ctx context.Context, c *client.Client, id ident.AccountID) string {
	if acc := c.Account(); acc.ID == id && acc.Name != "" {
		return acc.Name
	}
	if p, err := c.Contact(id).Get(ctx); err == nil {
		return ContactName(p)
	}
	return ShortAccount(id)
}

// PeerLabel formats the name of an account or a group for use in a sentence.
func PeerLabel(ctx context.Context, c *client.Client, peer ident.Peer) string {
	switch id := peer.(type) {
	case ident.GroupID:
		if g, err := c.Group(id).Get(ctx); err == nil {
			return SayGroup(g)
		}
	case ident.AccountID:
		if id == c.Account().ID {
			return "me"
		}
		return Say(Called(ctx, c, id))
	}
	return peer.Short() + "…"
}

// Named is an account with its names.
type Named struct {
	ID ident.AccountID
	naming.Called
}

// Names returns Called as a function of the account alone.
func Names(ctx context.Context, c *client.Client) func(ident.AccountID) string {
	return func(id ident.AccountID) string { return Called(ctx, c, id) }
}

// NamesIn is Names for the people of a conversation. It looks each account up once.
func NamesIn(ctx context.Context, c *client.Client, peer ident.Peer) func(ident.AccountID) string {
	return namesBy(ctx, c.Conversation(peer).Person)
}

// NamesInNotices is NamesIn for lines that the user has not asked for.
func NamesInNotices(ctx context.Context, c *client.Client, peer ident.Peer) func(ident.AccountID) string {
	return namesBy(ctx, c.Conversation(peer).PersonInNotice)
}

func namesBy(ctx context.Context, person func(context.Context, ident.AccountID) (client.Contact, error)) func(ident.AccountID) string {
	var known sync.Map
	return func(id ident.AccountID) string {
		name, ok := known.Load(id)
		if !ok {
			p, _ := person(ctx, id) // on failure it has only the ID
			name = ContactName(p)
			known.Store(id, name)
		}
		return name.(string)
	}
}

// PeopleOf returns a group's members, and its pending and banned accounts, with their names.
func PeopleOf(ctx context.Context, c *client.Client, g client.Group) (out []Named) {
	contacts := map[ident.Peer]naming.Called{}
	if all, err := c.People(ctx); err == nil {
		for _, p := range all {
			contacts[p.ID] = p.Called
		}
	}
	seen := map[ident.AccountID]bool{{}: true}
	add := func(id ident.AccountID, name string) {
		if seen[id] {
			return
		}
		called := naming.Called{Name: name, Known: ShortAccount(id)} // the user never accepted that name
		if id == c.Account().ID {
			called.Known = name
		}
		if known, ok := contacts[id]; ok {
			called = known
		}
		if called.Label() == "" {
			called.Name = Called(ctx, c, id)
		}
		seen[id] = true
		out = append(out, Named{id, called})
	}
	for _, m := range g.Members {
		add(m.Account, m.Name)
	}
	for _, p := range g.Pending {
		add(p.Account, "")
	}
	for _, id := range g.Banned {
		add(id, "")
	}
	return out
}

// ShortAccount abbreviates an account ID.
func ShortAccount(id ident.AccountID) string { return id.String()[:10] + "…" }
