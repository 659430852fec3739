package stories

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var oneMissed = []string{"Missed voice call"}

// triesToCall calls an account and gives up.
func (d *device) triesToCall(t *testing.T, callee *device) {
	c := d.calls(t, callee.id())
	time.Sleep(3 * time.Second)
	c.Hangup()
}

func TestFellowMembersCallIsARequestAndGetsNoReply(t *testing.T) {
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		group, all := alice.gathers(t, w, bob, 1)
		carol, phone := all[2], bob.link(t, w, "phone")
		phone.sees(t, group, "in", joined(3))
		out := carol.calls(t, bob.id())
		haveRows(t, carol.id(), oneMissed, bob, phone)
		tablet := bob.link(t, w, "tablet")
		haveRows(t, carol.id(), oneMissed, tablet)
		for _, d := range []*device{bob, phone, tablet} {
			requests, err := d.Requests(patient(t))
			must(t, "list requests", err)
			chat, err := d.Conversation(carol.id()).Get(patient(t))
			if err != nil || !chat.Request || len(requests) != 1 || d.CurrentCall() != nil {
				t.Errorf("%s has %+v, %v and %d requests, want one request and no ringing", d.cfg.Label, chat, err, len(requests))
			}
		}
		rows, err := carol.Messages(patient(t), client.Filter{Conversation: bob.id().String()})
		must(t, "read rows", err)
		if info := out.Info(); info.State != call.Calling || info.Rings || len(rows) != 1 || rows[0].State != client.StateStored {
			t.Errorf("the caller has %+v and the rows %+v, want no sign of the callee", info, rows)
		}

		// She is still waiting when he calls back.
		_, err = bob.Contact(carol.id()).Accept(patient(t))
		must(t, "accept", err)
		back := bob.calls(t, carol.id())
		active(t, out, back)
		back.Hangup()
		ends(t, out, call.HungUp, time.Second)
		carol.talksTo(t, phone)
	})
}

func TestOnlyCurrentFellowsLeaveMissedCallsAndOnlyAFew(t *testing.T) {
	testenv.Extended(t)
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		group, all := alice.gathers(t, w, bob, 2)
		blocked, removed, phone := all[2], all[3], bob.link(t, w, "phone")
		phone.sees(t, group, "in", joined(4))
		must(t, "block", bob.Contact(blocked.id()).Block(patient(t)))
		time.Sleep(10 * time.Second)
		phone.stop()

		newcomer, stranger := create(t, w, "newcomer"), create(t, w, "stranger")
		newcomer.knows(t, alice)
		must(t, "remove", alice.Group(group).Remove(patient(t), removed.id()))
		must(t, "add", alice.Group(group).Add(patient(t), 0, newcomer.id()))
		newcomer.sees(t, group, "in", joined(4))
		for _, d := range []*device{blocked, removed, stranger} {
			d.triesToCall(t, bob)
		}
		for range 6 {
			newcomer.triesToCall(t, bob)
		}
		time.Sleep(2 * time.Minute)
		phone.reopen(t)
		haveRows(t, newcomer.id(), slices.Repeat(oneMissed, 3), bob, phone)
		for _, d := range []*device{blocked, removed, stranger} {
			haveRows(t, d.id(), nil, bob, phone)
		}
		must(t, "decline", bob.Contact(newcomer.id()).Decline(patient(t)))
		haveRows(t, newcomer.id(), nil, bob, phone)
	})
}
