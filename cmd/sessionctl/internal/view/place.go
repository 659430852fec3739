package view

import (
	"context"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/refs"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/naming"
)

// Place is what a line of a group's conversation needs to know of the group. The zero place is a conversation
// of two.
type Place struct {
	Group  string // "#team"
	People []refs.Named
	Hidden bool // the group's name is clear
	// Namesake: somebody else is called as the sender is, who chose the name
	Namesake bool
}

func (p Place) prefix() string {
	if p.Group == "" || p.Hidden {
		return ""
	}
	if name, ok := strings.CutPrefix(p.Group, "#"); ok {
		return "#" + refs.Say(name) + " "
	}
	return p.Group + " "
}

// of returns those of a group's people who are meant.
func (p Place) of(ids []ident.AccountID) (out []refs.Named) {
	for _, n := range p.People {
		if slices.Contains(ids, n.ID) {
			out = append(out, n)
		}
	}
	return out
}

// disambiguate adds the beginning of their IDs to names that look the same: whoever takes the name of somebody
// else stands in the same list.
func disambiguate(names, ids []string) []string {
	count := map[string]int{}
	for _, name := range names {
		count[naming.Key(name)]++
	}
	for i, name := range names {
		if names[i] = refs.Cell(name); name != "" && count[naming.Key(name)] > 1 {
			names[i] += " (" + ids[i][:10] + "…)"
		}
	}
	return names
}

// Places looks each group up once, and what contacts are called.
type Places struct {
	known map[ident.GroupID]Place
	names map[string][]client.NamedPeer // by naming.Key of what they are called
}

// IsNamesake reports whether somebody calls themselves as another contact is called.
func (p *Places) IsNamesake(ctx context.Context, c *client.Client, id ident.AccountID, name string) bool {
	if p.names == nil {
		p.names = map[string][]client.NamedPeer{}
		all, _ := c.People(ctx)
		for _, o := range all {
			key := naming.Key(o.Label())
			p.names[key] = append(p.names[key], o)
		}
	}
	alike := p.names[naming.Key(name)]
	chosen := slices.ContainsFunc(alike, func(o client.NamedPeer) bool { return o.ID == id && o.Nick != "" })
	return !chosen && slices.ContainsFunc(alike, func(o client.NamedPeer) bool { return o.ID != id })
}

// Of returns the place of a group.
func (p *Places) Of(ctx context.Context, c *client.Client, id ident.GroupID) Place {
	if at, ok := p.known[id]; ok {
		return at
	}
	at := Place{Group: "#" + id.Short()}
	if g, err := c.Group(id).Get(ctx); err == nil {
		at = Place{Group: refs.GroupLabel(g), People: refs.PeopleOf(ctx, c, g)}
	}
	if p.known == nil {
		p.known = map[ident.GroupID]Place{}
	}
	p.known[id] = at
	return at
}

// Forget has groups looked up again: names may be others now.
func (p *Places) Forget() { p.known, p.names = nil, nil }
