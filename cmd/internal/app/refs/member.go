package refs

import (
	"context"
	"errors"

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
	if err := checkSize(s); err != nil {
		return ident.AccountID{}, err
	}
	people, err := f.withContacts(ctx, PeopleOf(ctx, f.Client, g))
	if err != nil {
		return ident.AccountID{}, err
	}
	return f.memberAmong(ctx, g, indexOf(people), s)
}

// withContacts returns people, followed by the contacts who are not among them.
func (f Finder) withContacts(ctx context.Context, people []Named) ([]Named, error) {
	contacts, err := f.Client.People(ctx)
	listed := make(map[ident.AccountID]bool, len(people))
	for _, p := range people {
		listed[p.ID] = true
	}
	for _, p := range contacts {
		if id := p.ID.(ident.AccountID); !listed[id] {
			people = append(people, Named{id, p.Called})
		}
	}
	return people, err
}

func (f Finder) memberAmong(ctx context.Context, g client.Group, among peopleIndex, s string) (ident.AccountID, error) {
	if username.HasMark(s) {
		return f.Account(ctx, s)
	}
	switch found := among.called(s); len(found) {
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
		names := make([]string, len(among.people))
		for i, p := range among.people {
			names[i] = p.Label()
		}
		e.Typed, e.Meant = s, cli.Words(Nearest(s, names)...)
		e.Try = []string{f.Self + " group show " + render.Quote(GroupArg(g))}
		return id, e
	}
	return id, err
}

// A peopleIndex finds people by name or ID.
type peopleIndex struct {
	people []Named
	ids    []string
	names  *naming.Index
}

func indexOf(people []Named) peopleIndex {
	ids, called := make([]string, len(people)), make([]naming.Called, len(people))
	for i, p := range people {
		ids[i], called[i] = p.ID.String(), p.Called
	}
	return peopleIndex{people, ids, naming.NewIndex(called)}
}

// called returns the people who match s.
func (x peopleIndex) called(s string) (found []Named) {
	for _, i := range meant(s, x.ids, x.names) {
		found = append(found, x.people[i])
	}
	return found
}

// Members calls Member for each name.
func (f Finder) Members(ctx context.Context, g client.Group,
	all []string) (out []ident.AccountID, err error) {
	members := PeopleOf(ctx, f.Client, g)
	people, err := f.withContacts(ctx, members)
	if err != nil {
		return nil, err
	}
	among := indexOf(people)
	return List(ctx, f, all, func(ctx context.Context, s string) (ident.AccountID, error) { return f.memberAmong(ctx, g, among, s) },
		members...)
}
