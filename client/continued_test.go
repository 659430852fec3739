package client_test

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestPrunedAccountGetsItsGroupsBack(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false
		alice, words := create(t, w, "Alice")
		bob, _ := create(t, w, "Bob")
		_, err := alice.AddContact(patient(t), bob.id(), "")
		must(t, err)
		_, err = bob.AddContact(patient(t), alice.id(), "")
		must(t, err)
		hers, his := alice.group(t, "hers").ID, bob.group(t, "his").ID
		must(t, alice.Group(hers).Add(patient(t), 0, bob.id()))
		must(t, bob.Group(his).Add(patient(t), 0, alice.id()))
		for range 2 {
			passOff(t, w, 24*wholeDay, &alice, &bob)
		}
		must(t, alice.PruneWholeJournal())
		w.Continue(t, "new-host", true)
		for _, d := range []*device{bob, alice} {
			link, err := w.Invite(patient(t), d.cfg.Label)
			must(t, err)
			must(t, d.AcceptNewLink(patient(t), link))
			must(t, d.AcceptInvitation(patient(t), link))
		}
		time.Sleep(2 * time.Minute)
		if !alice.Account().KeysLost {
			t.Fatal("she is not asked for the phrase")
		}
		alice.usePhrase(t, words)
		alice = alice.reopen(t)
		time.Sleep(5 * time.Minute)
		alice.in(t, hers, "she is the admin", adminAgain)
		bob.send(t, hers, "in hers")
		alice.message(t, "in hers")
		must(t, bob.Group(his).Approve(patient(t), alice.id(), 0)) // as after any recovery
		alice.in(t, his, "she is a member", members(2))
		alice.send(t, his, "in his")
		bob.message(t, "in his")
		if alice.Account().KeysLost {
			t.Error("she is asked again")
		}
	})
}
