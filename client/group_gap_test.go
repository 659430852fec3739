package client_test

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestNoticeOfAGapStandsWhereTheMessagesAreMissing(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, words := create(t, m, "Bob")
		befriend(t, alice, bob)
		id := alice.group(t, "family").ID
		alice.add(t, id, bob)
		alice.in(t, id, "Bob has joined", members(2))
		time.Sleep(time.Minute)
		alice.say(t, id, "older")
		bob.message(t, "older")
		must(t, bob.Backup().TurnOn(patient(t)))
		must(t, bob.Backup().Now(patient(t)))
		bob.stop()
		time.Sleep(time.Second)
		alice.say(t, id, "missed")
		time.Sleep(48 * time.Hour)
		phone := recovered(t, m, words, "new phone")
		time.Sleep(10 * time.Minute)
		must(t, alice.Group(id).Approve(patient(t), phone.id(), 0))
		phone.in(t, id, "he is back", status(client.GroupJoined))
		alice.say(t, id, "newer")
		time.Sleep(3 * time.Minute)

		all, err := phone.Messages(t.Context(), client.Filter{Conversation: id.String()})
		must(t, err)
		var got []string
		for _, x := range all {
			if x.Notice == nil || x.Notice.Kind == client.NoticeGap {
				got = append(got, x.Text)
			}
		}
		gap := "Any messages from 2000-01-01 00:01 to 2000-01-03 00:00 UTC are missing, because this device did not have their keys"
		if want := []string{"older", gap, "newer"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestShortPeriodHasTwoDifferentEnds(t *testing.T) {
	from := time.Date(2027, 1, 3, 13, 44, 10, 0, time.UTC)
	if got, want := core.Period(from, from.Add(20*time.Second)), "from 2027-01-03 13:44 to 2027-01-03 13:45 UTC"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
