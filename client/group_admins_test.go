package client_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func asksForAdmin(want bool) func(client.Group) bool {
	return func(g client.Group) bool { return g.Status == client.GroupJoined && g.Advice.SecondAdmin == want }
}

func TestSoleAdminIsAskedOnceForAllDevices(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		phone, laptop := twoDevices(t, cluster, "Alice")
		others := friends(t, cluster, "Bob", "Carol", "Dave", "Eve")
		for _, d := range others {
			approve(t, phone, d)
		}
		id := phone.group(t, "club").ID
		phone.add(t, id, others[:3]...)
		if g := phone.in(t, id, "four members", members(4)); g.Advice.SecondAdmin {
			t.Error("got the question in a group of four, want none")
		}
		phone.add(t, id, others[3])
		phone.in(t, id, "the question", asksForAdmin(true))
		laptop.in(t, id, "the question", asksForAdmin(true))
		if g := others[0].in(t, id, "five members", members(5)); g.Advice.SecondAdmin {
			t.Error("got the question as a plain member, want none")
		}
		if err := others[0].Group(id).DismissAdvice(t.Context()); !errors.Is(err, client.ErrDenied) {
			t.Errorf("dismiss as a plain member: got %v, want denied", err)
		}
		ok(t, "dismiss", laptop.Group(id).DismissAdvice(t.Context()))
		phone.in(t, id, "the answer", asksForAdmin(false))
	})
}

func TestReadmittedAdminIsOfferedTheRole(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, aliceWords := create(t, cluster, "Alice")
		bob, words := create(t, cluster, "Bob")
		approve(t, alice, bob)
		id := alice.group(t, "walkers").ID
		alice.let(t, id, bob)
		ok(t, "promote", alice.Group(id).SetRole(patient(t), bob.id(), client.RoleAdmin))
		settleDocuments(t, bob)
		bob.stop()
		var k clock
		cfg := k.config(t, cluster, "rescue")
		c, _, err := client.Restore(patient(t), cfg, words, client.RestoreOptions{NoWait: true})
		ok(t, "restore", err)
		run(t, c, cfg)
		alice.in(t, id, "the request", asksToReturn(bob.id()))
		ok(t, "approve", alice.Group(id).Approve(patient(t), bob.id(), 0))

		offers := func(want ...ident.AccountID) func(client.Group) bool {
			return func(g client.Group) bool { return slices.Equal(g.Advice.Former, want) }
		}
		alice.next(t, "the notice", func(e client.Event) bool {
			return e.Kind == client.EventNotice && strings.Contains(e.Text, "was an admin")
		})
		alice.in(t, id, "the offer", offers(bob.id()))
		laptop := link(t, cluster, alice, aliceWords, "laptop")
		laptop.in(t, id, "the offer on a new device", offers(bob.id()))
		ok(t, "dismiss", laptop.Group(id).DismissAdvice(t.Context()))
		alice.in(t, id, "the answer", offers())
	})
}
