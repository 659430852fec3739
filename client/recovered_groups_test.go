package client_test

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// lostInGroup returns an admin, her group, and a member who has recovered his account three days after joining. The
// group has a message from before he joined, one from the day after, and one from after the recovery.
func lostInGroup(t *testing.T, m mailboxes) (alice, phone *device, id ident.GroupID, words string) {
	alice, _ = create(t, m, "Alice")
	bob, words := create(t, m, "Bob")
	befriend(t, alice, bob)
	id = alice.group(t, "family").ID
	alice.say(t, id, "before he joined")
	alice.add(t, id, bob)
	alice.in(t, id, "Bob has joined", members(2))
	time.Sleep(time.Minute)
	bob.stop()
	time.Sleep(24 * time.Hour)
	alice.say(t, id, "before the recovery")
	time.Sleep(48 * time.Hour)
	phone = recovered(t, m, words, "new phone")
	alice.say(t, id, "just after")
	time.Sleep(10 * time.Minute)
	return alice, phone, id, words
}

func TestRecoveredMemberGetsWhatTheGroupWroteMeanwhile(t *testing.T) {
	testenv.Extended(t)
	for name, c := range map[string]struct {
		wait time.Duration
		days int // -1: nobody approves
		want []string
	}{
		"approved on the same day": {time.Hour, 0, []string{"just after", "later"}},
		"approved two days later":  {50 * time.Hour, 0, []string{"just after", "later"}},
		"not approved":             {30 * time.Hour, -1, []string{"just after", "later"}},
		"with earlier days":        {time.Hour, 14, []string{"before the recovery", "just after", "later"}},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				alice, phone, id, _ := lostInGroup(t, m)
				g := phone.in(t, id, "he waits", status(client.GroupReturning))
				left := time.Until(g.ReadmissionAt)
				if !slices.Equal(g.Admins, []ident.AccountID{alice.id()}) || left < 71*time.Hour || left > 72*time.Hour {
					t.Errorf("he is told to ask %v or to wait %v, want Alice and three days", g.Admins, left)
				}
				time.Sleep(c.wait)
				alice.say(t, id, "later")
				if c.days < 0 {
					time.Sleep(43 * time.Hour)
				} else {
					must(t, alice.Group(id).Approve(patient(t), phone.id(), c.days))
				}
				phone.in(t, id, "he is back", status(client.GroupJoined))
				time.Sleep(time.Minute)
				if got := phone.said(t, id); !slices.Equal(got, c.want) {
					t.Errorf("he has %q, want %q", got, c.want)
				}
			})
		})
	}
}

func TestAdminRemovesADeletedAccountThatHadLostItsKeys(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, phone, id, words := lostInGroup(t, m)
		if got, err := phone.DeleteAccount(patient(t), words); err != nil || len(got.Remaining) != 1 {
			t.Fatalf("delete: got %+v, %v, want one remaining group", got, err)
		}
		alice.in(t, id, "he is gone, and so is his request", func(g client.Group) bool {
			return len(g.Members) == 1 && len(g.Pending) == 0
		})
	})
}

// A command exits as soon as its client is idle.
func TestShortCommandsShutOutALostDevice(t *testing.T) {
	testenv.Extended(t)
	for _, how := range []string{"recovery", "removal with the phrase"} {
		t.Run(how, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				alice, _ := create(t, m, "Alice")
				lost, words := create(t, m, "Bob")
				bob := link(t, m, lost, words, "laptop")
				link(t, m, lost, words, "tablet")
				approve(t, alice, lost)
				id := alice.group(t, "club").ID
				alice.let(t, id, lost)
				time.Sleep(time.Minute)
				loot := lost.Steal(id)
				lost.stop()
				if how == "recovery" {
					bob = recovered(t, m, words, "new phone")
				} else {
					must(t, bob.Device(lost.Account().Device).Expel(patient(t), words))
				}
				must(t, bob.Idle(patient(t)))
				bob.stop()
				time.Sleep(time.Second)
				if err := loot.Read(patient(t), alice.Client); err == nil {
					t.Error("the lost device's keys still fetch the group's messages")
				}
			})
		})
	}
}
