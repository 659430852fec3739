package refs

import (
	"context"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/username"
)

// ContactName returns a contact's nickname, their own name, their username or their short ID.
func ContactName(p client.Contact) string {
	switch {
	case p.Nick != "":
		return p.Nick
	case username.HasMark(p.Name) && p.Name != "@"+p.Username: // it would pass for a verified username
		return `"` + p.Name + `"`
	case p.Name != "":
		return p.Name
	case p.Username != "":
		return "@" + p.Username
	}
	return ShortAccount(p.ID)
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
