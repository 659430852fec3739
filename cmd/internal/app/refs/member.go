package refs

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/naming"
	"github.com/starling-swarm/starling/internal/username"
)

// Member resolves a name, an ID or an ID prefix for a current or future member of g. Contacts outside the
// group are candidates too, so that a member cannot impersonate one.
func (f Finder) Member(ctx context.Context, g client.Group, s string) (ident.AccountID, error) {
	people := PeopleOf(ctx, f.Client, g)
	if username.HasMark(s) {
		return f.Account(ctx, s)
	}
	contacts, err := f.Client.People(ctx)
	if err != nil {
		return ident.AccountID{}, err
	}
	for _, p := range contacts {
		id := p.ID.(ident.AccountID)
		if !slices.ContainsFunc(people, func(in Named) bool { return in.ID == id }) {
			people = append(people, Named{id, p.Called})
		}
	}
	switch found := peopleCalled(people, s); len(found) {
	case 0:
	case 1:
		return found[0].ID, nil
	default:
		e := cli.Usage("%s is ambiguous: %d people match", render.Printable(s), len(found))
		e.Typed = s
		for _, p := range found {
			e.Meant = append(e.Meant, cli.Meant{Word: p.ID.String(), Why: p.Label()})
		}
		return ident.AccountID{}, e
	}
	id, err := resolve(ctx, f, s, f.Client.ResolvePeer) // an ID, a link, or "me"
	if errors.Is(err, fault.NotFound) {
		e := cli.Fail("nobody in "+SayGroup(g)+" is called "+render.Printable(s),
			fault.New(fault.NotFound, "", "no contact has that name either").Because(reason.NoPeer))
		names := make([]string, len(people))
		for i, p := range people {
			names[i] = p.Label()
		}
		e.Typed, e.Meant = s, cli.Words(Nearest(s, names)...)
		e.Try = []string{f.Self + " group show " + render.Quote(GroupArg(g))}
		return id, e
	}
	return id, err
}

// peopleCalled returns the people who match s.
func peopleCalled(people []Named, s string) (found []Named) {
	ids, called := make([]string, len(people)), make([]naming.Called, len(people))
	for i, p := range people {
		ids[i], called[i] = p.ID.String(), p.Called
	}
	for _, i := range meant(s, ids, called) {
		found = append(found, people[i])
	}
	return found
}

// Members calls Member for each name.
func (f Finder) Members(ctx context.Context, g client.Group,
	all []string) (out []ident.AccountID, err error) {
	return List(ctx, f, all, func(ctx context.Context, s string) (ident.AccountID, error) { return f.Member(ctx, g, s) },
		PeopleOf(ctx, f.Client, g)...)
}
