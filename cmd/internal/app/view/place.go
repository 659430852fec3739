package view

import (
	"context"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// Place is the context in which a message is printed. The zero Place is a direct conversation.
type Place struct {
	Group  string // "#team"
	People []refs.Named
	Hidden bool // omit the group's name
	// Namesake is set if the sender has chosen another contact's name.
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

// of returns the group's people with the given IDs.
func (p Place) of(ids []ident.AccountID) (out []refs.Named) {
	for _, n := range p.People {
		if slices.Contains(ids, n.ID) {
			out = append(out, n)
		}
	}
	return out
}

// disambiguate appends an ID prefix to names that look alike, so that an impersonator stands out.
func disambiguate(names, ids []string) []string {
	count := map[string]int{}
	for _, name := range names {
		count[naming.Key(name)]++
	}
	for i, name := range names {
		names[i] = refs.Cell(name)
		if name != "" && count[naming.Key(name)] > 1 {
			names[i] += " (" + ids[i][:10] + "…)"
		}
	}
	return names
}

// Places caches the names of groups and contacts.
type Places struct {
	known map[ident.GroupID]Place
	names map[string][]client.NamedPeer // by naming.Key of their names
}

// IsNamesake reports whether an account has chosen the name of another contact.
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

// Of returns the Place of a group.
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

// Forget clears the cache.
func (p *Places) Forget() { p.known, p.names = nil, nil }
