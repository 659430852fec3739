package client_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestUsedIDRepeatsOnlyItsOwnMessage(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		carol, _ := create(t, m, "Carol")
		type sender func(ident.Peer, client.Outgoing) (existed bool, err error)
		ways := map[string]sender{
			"send": func(to ident.Peer, out client.Outgoing) (bool, error) {
				sent, err := alice.Send(patient(t), to, out)
				return sent.Existed, err
			},
			"schedule": func(to ident.Peer, out client.Outgoing) (bool, error) {
				s, err := alice.Schedule(patient(t), to, out, time.Now().Add(time.Hour))
				return s.Existed, err
			},
		}
		for i, first := range []string{"send", "schedule"} {
			with := func(text, file string) client.Outgoing {
				return client.Outgoing{ID: ident.MessageID{byte(i + 1)}, Text: text,
					Files: []client.File{{Name: "log.txt", Data: strings.NewReader(file)}}}
			}
			if existed, err := ways[first](bob.id(), with(first, "one")); err != nil || existed {
				t.Fatalf("%s: got %t, %v; want a new message", first, existed, err)
			}
			for second, again := range ways {
				refused := func(what string, to ident.Peer, out client.Outgoing) {
					if _, err := again(to, out); !errors.Is(err, client.ErrExists) {
						t.Errorf("%s, then %s %s: got %v, want ErrExists", first, second, what, err)
					}
				}
				refused("to another peer", carol.id(), with(first, "one"))
				refused("another text", bob.id(), with("other", "one"))
				refused("another file", bob.id(), with(first, "two"))
			}
			for _, second := range []string{first, "schedule"} {
				if existed, err := ways[second](bob.id(), with(first, "one")); err != nil || !existed {
					t.Errorf("%s, then %s the same: got %t, %v; want it to exist", first, second, existed, err)
				}
			}
		}
		time.Sleep(2 * time.Hour)
		if all, err := bob.Messages(patient(t), client.Filter{}); err != nil || len(all) != 2 {
			t.Errorf("Bob has %+v, %v; want each message once", all, err)
		}
		if all, err := carol.Messages(patient(t), client.Filter{}); err != nil || len(all) != 0 {
			t.Errorf("Carol has %+v, %v; want nothing", all, err)
		}
	})
}

func TestIDOfAMessageThatIsGoneSendsNothingAndSaysSo(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		out := client.Outgoing{ID: ident.MessageID{1}, Text: "disk full", Expire: &client.Timer{After: time.Minute}}
		_, err := alice.Send(patient(t), bob.id(), out)
		must(t, err)
		time.Sleep(time.Hour)
		if _, err := alice.Send(patient(t), bob.id(), out); !errors.Is(err, client.ErrExists) || !errors.Is(err, client.ErrChangedSince) {
			t.Errorf("got %v, want ErrExists and ErrChangedSince", err)
		}
	})
}

func TestScheduledMessageCanBeRepeatedAfterItsTime(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		out := client.Outgoing{ID: ident.MessageID{1}, Text: "standup"}
		at := time.Now().Add(time.Minute)
		_, err := alice.Schedule(patient(t), bob.id(), out, at)
		must(t, err)
		time.Sleep(time.Hour)
		if s, err := alice.Schedule(patient(t), bob.id(), out, at); err != nil || !s.Existed {
			t.Errorf("got %+v, %v; want it to exist", s, err)
		}
		out.ID = ident.MessageID{2}
		if _, err := alice.Schedule(patient(t), bob.id(), out, at); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("a new message: got %v, want ErrInvalid", err)
		}
	})
}

func TestUsedIDRepeatsOnlyItsOwnPoll(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		poll := func(id byte, multiple bool) client.Outgoing {
			out := whichDay()
			out.ID = ident.MessageID{id}
			out.Poll.Multiple = multiple
			return out
		}
		_, err := alice.Send(patient(t), bob.id(), poll(1, false))
		must(t, err)
		at := time.Now().Add(time.Hour)
		_, err = alice.Schedule(patient(t), bob.id(), poll(2, false), at)
		must(t, err)
		for _, id := range []byte{1, 2} {
			if s, err := alice.Schedule(patient(t), bob.id(), poll(id, false), at); err != nil || !s.Existed {
				t.Errorf("poll %d again: got %+v, %v; want it to exist", id, s, err)
			}
			for what, other := range map[string]client.Outgoing{
				"with several answers": poll(id, true),
				"as a text":            {ID: ident.MessageID{id}, Text: whichDayText},
			} {
				if _, err := alice.Send(patient(t), bob.id(), other); !errors.Is(err, client.ErrExists) {
					t.Errorf("poll %d %s: got %v, want ErrExists", id, what, err)
				}
			}
		}
	})
}
