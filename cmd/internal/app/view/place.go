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

// nameCell formats a name for a table, with an ID prefix if it is a namesake's.
func nameCell(name string, namesake bool, id string) string {
	if namesake {
		return naming.Marked(refs.Cell(name), id[:10]+"…")
	}
	return refs.Cell(name)
}

// nameCells is nameCell for a column of n rows. It also marks the names that look like another in it, such as those of groups.
func nameCells(n int, row func(i int) (name string, namesake bool, id string)) []string {
	count := map[string]int{}
	for i := range n {
		name, _, _ := row(i)
		count[naming.Look(name)]++
	}
	cells := make([]string, n)
	for i := range cells {
		name, namesake, id := row(i)
		cells[i] = nameCell(name, namesake || (name != "" && count[naming.Look(name)] > 1), id)
	}
	return cells
}

// Places caches the names of groups and their members.
type Places struct {
	known map[ident.GroupID]Place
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
func (p *Places) Forget() { p.known = nil }
