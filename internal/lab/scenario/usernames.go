package scenario

import (
	"errors"
	"fmt"
	"slices"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
)

var usernames = []Scenario{
	{Name: "username", About: "a username is claimed, shown to a contact and released", Fixed: true,
		Heavy: true, play: playUsername},
	{Name: "username-transfer", About: "a username changes hands, and a contact's devices do not follow it",
		Fixed: true, Heavy: true, play: playUsernameTransfer},
}

func holds(name string, want bool) shows {
	return func(d *device) (bool, error) { return (d.Account().Username == name) == want, nil }
}

// claimed returns a party in which alice has a new username, and bob has pinned it.
func (s *stage) claimed() (p *party, name string, err error) {
	if p, err = s.party(); err != nil {
		return nil, "", err
	}
	name = "e2e-" + p.alice.id().String()[2:22] // names stay in the cluster, so each run needs its own
	err = s.watch("claim", func() error { return p.alice[0].Username(name).Claim(s.ctx, nil) },
		holds(name, true), p.alice[1])
	if err != nil {
		return nil, "", err
	}
	return p, name, s.watch("pin", func() error {
		id, err := p.bob[0].ResolvePeer(s.ctx, "@"+name)
		return errors.Join(err, check(id == p.alice.id(), "@%s is %s, want alice", name, id))
	}, func(d *device) (bool, error) {
		id, _ := d.Username(name).Pinned()
		return id == p.alice.id(), nil
	}, p.bob[1])
}

func playUsername(s *stage) error {
	p, name, err := s.claimed()
	if err != nil {
		return err
	}
	if err := refused("second claim", p.carol[1].Username(name).Claim(s.ctx, nil), fault.Exists); err != nil {
		return err
	}
	err = s.watch("show", func() error {
		if err := p.alice[1].Username(name).Show(s.ctx); err != nil {
			return err
		}
		_, err := p.alice[1].Send(s.ctx, p.carol.id(), client.Outgoing{Text: "hello"})
		return err
	}, contactIs(p.alice.id(), func(c client.Contact) bool { return c.Username == name }), p.carol...)
	if err != nil {
		return err
	}
	err = s.watch("release", func() error { return p.alice[1].Username(name).Release(s.ctx) },
		holds(name, false), p.alice[0])
	if err != nil {
		return err
	}
	_, err = p.bob[1].Username(name).Lookup(s.ctx)
	return refused("lookup of a released name", err, fault.NotFound)
}

func playUsernameTransfer(s *stage) error {
	p, name, err := s.claimed()
	if err != nil {
		return err
	}
	err = s.watch("offer", func() error { return p.alice[1].Username(name).Transfer(s.ctx, p.carol.id()) },
		func(d *device) (bool, error) {
			all, err := d.Usernames(s.ctx)
			return slices.ContainsFunc(all, func(u client.OwnUsername) bool { return u.Name == name }), err
		}, p.carol...)
	if err != nil {
		return err
	}
	err = s.watch("accept", func() error { return p.carol[1].Username(name).Claim(s.ctx, nil) },
		holds(name, true), p.carol[0])
	if err != nil {
		return err
	}
	for _, d := range p.bob {
		_, err := d.ResolvePeer(s.ctx, "@"+name)
		if moved, ok := errors.AsType[*client.UsernameChangedError](err); !ok ||
			moved.Holder != p.carol.id() {
			return fmt.Errorf("%s resolves @%s: got %w, want a change of hands", d.Config.Label, name,
				orNone(err))
		}
	}
	return s.watch("conclude", func() error { return p.alice[0].CheckUsernames(s.ctx) }, holds(name, false),
		p.alice[1])
}
