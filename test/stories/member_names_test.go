package stories

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func named(name string, unconfirmed bool) func(client.Group) bool {
	return func(g client.Group) bool {
		return slices.ContainsFunc(g.Members, func(m client.GroupMember) bool {
			return m.Name == name && m.NameUnconfirmed == unconfirmed
		})
	}
}

func TestNewcomerSeesTheNamesOfAbsentMembers(t *testing.T) {
	for _, way := range []string{"added", "link", "public link", "public link and new keys"} {
		t.Run(way, func(t *testing.T) {
			club(t, func(t *testing.T, w *swarmtest.World) {
				alice, bob, carol := invited(t, w, "alice"), invited(t, w, "bob"), invited(t, w, "carol")
				form := client.GroupPublic
				if way == "added" || way == "link" {
					form = client.GroupShared
				}
				g, err := alice.CreateGroup(patient(t), client.GroupInfo{Name: new("family")}, form)
				must(t, "create group", err)
				group := alice.Group(g.ID)
				bob.knows(t, alice)
				_, err = alice.AddContact(patient(t), bob.id(), "Grumpy")
				must(t, "give a nickname", err)
				must(t, "add", group.Add(patient(t), 0, bob.id()))
				bob.sees(t, g.ID, "in", joined(2))
				bob.writes(t, g.ID, "before")
				alice.gets(t, "before")
				quit(t, bob)

				link, err := group.CreateLink(patient(t), time.Now().Add(time.Hour), 5, 0)
				must(t, "make link", err)
				if way == "added" {
					must(t, "add", group.Add(patient(t), 0, carol.id()))
				} else if way == "public link and new keys" {
					must(t, "rekey", group.Rekey(patient(t)))
				}
				time.Sleep(time.Minute)
				if way == "link" {
					defer quit(t, alice)
				} else {
					quit(t, alice)
				}
				if way == "added" {
					err = carol.Group(g.ID).Accept(patient(t))
				} else {
					_, err = carol.JoinGroup(patient(t), link.Link)
				}
				must(t, "join", err)
				time.Sleep(time.Minute)
				carol.sees(t, g.ID, "the admin's name", named("alice", false))
				carol.sees(t, g.ID, "the passed name", named("bob", true))

				bob.reopen(t)
				bob.sees(t, g.ID, "the newcomer", joined(3))
				bob.writes(t, g.ID, "hello")
				carol.gets(t, "hello")
				time.Sleep(time.Minute)
				carol.sees(t, g.ID, "the confirmed name", named("bob", false))
				quit(t, bob, carol)
			})
		})
	}
}

func TestPassedNameIsNotRememberedForAContact(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, groups := inviter(t, w)
		i, err := alice.Invite(patient(t), client.InviteOptions{Uses: 2}, groups[0])
		must(t, "invite", err)
		bob, err := accept(t, w, "bob", i.Link)
		must(t, "accept", err)
		time.Sleep(time.Minute)
		carol, err := accept(t, w, "carol", i.Link)
		must(t, "accept", err)
		carol.sees(t, groups[0], "the passed name", named("bob", true))
		_, err = carol.AddContact(patient(t), bob.id(), "")
		must(t, "add contact", err)

		must(t, "rename", bob.Rename(patient(t), "robert"))
		bob.sees(t, groups[0], "the newcomer", joined(3))
		bob.writes(t, groups[0], "hello")
		carol.gets(t, "hello")
		time.Sleep(time.Minute)
		if got, err := carol.Contact(bob.id()).Get(t.Context()); err != nil || got.Name != "robert" || got.Known == "bob" {
			t.Errorf("got %+v, %v, want only the name that he gave", got, err)
		}
		quit(t, alice, bob, carol)
	})
}

func TestLinkedAndRecoveredDevicesSeeTheNamesOfAbsentMembers(t *testing.T) {
	testenv.Slow(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := invited(t, w, "alice"), invited(t, w, "bob")
		g, err := alice.CreateGroup(patient(t), client.GroupInfo{Name: new("club")}, client.GroupShared)
		must(t, "create group", err)
		link, err := alice.Group(g.ID).CreateLink(patient(t), time.Now().Add(time.Hour), 5, 0)
		must(t, "make link", err)
		_, err = bob.JoinGroup(patient(t), link.Link)
		must(t, "join", err)
		time.Sleep(time.Minute)
		quit(t, bob)
		must(t, "rekey", alice.Group(g.ID).Rekey(patient(t)))
		phone := alice.link(t, w, "phone")
		phone.sees(t, g.ID, "the name on a linked device", func(g client.Group) bool {
			return named("bob", false)(g) || named("bob", true)(g)
		})
		quit(t, alice, phone)

		recovered := alice.recoversOn(t, w, "new")
		recovered.sees(t, g.ID, "the name on a recovered device", named("bob", true))
		quit(t, recovered)
	})
}
