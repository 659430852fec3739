package refs

import (
	"context"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

// IsGroupLink reports whether s is a link for joining a group.
func IsGroupLink(s string) bool {
	_, ok := pasted.CutPrefix(s, groups.LinkPrefix)
	return ok
}

// minIDDigits is the shortest ID prefix that names a group or a member, including the leading 03 or 05.
const minIDDigits = 8

// Group resolves a group's name (with or without #), a unique prefix of it, or at least 8 digits of its ID.
// It prefers current groups, then invitations, then former groups.
func (f Finder) Group(ctx context.Context, s string) (client.Group, error) {
	return f.group(ctx, s, isIn, isInvited, isOver)
}

// GroupID is like Group, and reads no members.
func (f Finder) GroupID(ctx context.Context, s string) (ident.GroupID, error) {
	g, err := f.title(ctx, s, isIn, isInvited, isOver)
	return g.ID, err
}

// Invitation is like Group, but prefers invitations.
func (f Finder) Invitation(ctx context.Context, s string) (client.Group, error) {
	return f.group(ctx, s, isInvited, isIn, isOver)
}

func (f Finder) group(ctx context.Context, s string, order ...func(client.Group) bool) (client.Group, error) {
	g, err := f.title(ctx, s, order...)
	if err != nil {
		return g, err
	}
	return f.Client.Group(g.ID).Get(ctx)
}

// title returns the entry of GroupTitles that s means.
func (f Finder) title(ctx context.Context, s string, order ...func(client.Group) bool) (client.Group, error) {
	if err := checkSize(s); err != nil {
		return client.Group{}, err
	}
	all, err := f.Client.GroupTitles(ctx)
	if err != nil {
		return client.Group{}, err
	}
	name := strings.TrimPrefix(strings.TrimSpace(s), "#")
	found := groupsCalled(all, name, order...)
	switch len(found) {
	case 0:
		e := cli.Fail("no such group "+render.Printable(s),
			fault.New(fault.NotFound, "", "not among your groups or invitations"))
		e.Typed, e.Meant = name, cli.Words(Nearest(name, liveNames(all))...)
		e.Try = []string{f.Self + " group list"}
		return client.Group{}, e
	case 1:
		return found[0], nil
	}
	e := cli.Usage("group %s is ambiguous: %d groups match", render.Printable(s), len(found))
	e.Typed = name
	for _, g := range found {
		e.Meant = append(e.Meant, cli.Meant{Word: g.ID.String(), Why: g.Name})
	}
	return client.Group{}, e
}

// groupsCalled returns the groups that match s, from the first category that has any.
func groupsCalled(all []client.Group, s string, order ...func(client.Group) bool) (found []client.Group) {
	for _, of := range order {
		var kind []client.Group
		var ids []string
		var called []naming.Called
		for _, g := range all {
			if !of(g) {
				continue
			}
			kind, ids = append(kind, g), append(ids, g.ID.String())
			called = append(called, naming.Called{Name: g.Name, Known: g.Known})
		}
		for _, i := range meant(s, ids, naming.NewIndex(called)) {
			found = append(found, kind[i])
		}
		if len(found) > 0 {
			return found
		}
	}
	return nil
}

// meant returns the indexes that match s: by full ID, else by name, else by ID prefix.
func meant(s string, ids []string, names *naming.Index) (found []int) {
	digits := pasted.ID(s)
	if i := slices.Index(ids, digits); i >= 0 {
		return []int{i}
	}
	if found = names.Find(strings.TrimSpace(s)); len(found) > 0 || len(digits) < minIDDigits {
		return found
	}
	for i, id := range ids {
		if strings.HasPrefix(id, digits) {
			found = append(found, i)
		}
	}
	return found
}

func isInvited(g client.Group) bool { return g.Status == client.GroupInvited }
func isOver(g client.Group) bool    { return IsOver(g.Status) }
func isIn(g client.Group) bool      { return !isInvited(g) && !isOver(g) }

// IsOver reports whether the account is no longer in a group with this status.
func IsOver(s client.GroupStatus) bool {
	return s == client.GroupLeft || s == client.GroupRemoved || s == client.GroupDisbanded
}

func liveNames(all []client.Group) (names []string) {
	for _, g := range all {
		if g.Name != "" && !IsOver(g.Status) {
			names = append(names, g.Name)
		}
	}
	return names
}
