package client_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func whichDay() client.Outgoing {
	return client.Outgoing{Poll: &client.OutgoingPoll{Question: "Which day?", Options: []string{"Friday", " Sunday "}}}
}

const whichDayText = "Which day?\n1. Friday\n2. Sunday"

func (d *device) sendPoll(t *testing.T, to ident.Peer) client.Ref {
	t.Helper()
	sent, err := d.Send(t.Context(), to, whichDay())
	must(t, err)
	return client.Ref{Author: d.id(), ID: sent.ID}
}

func (d *device) vote(t *testing.T, poll client.Ref, options ...int) {
	t.Helper()
	_, err := d.Message(poll).Vote(t.Context(), options...)
	must(t, err)
}

// tally returns the number of votes for each option, or nil without the poll.
func (d *device) tally(t *testing.T, poll client.Ref) (votes []int) {
	t.Helper()
	if m, _ := d.only(t, poll.ID); m.Poll != nil {
		for _, o := range m.Poll.Options {
			votes = append(votes, len(o.Voters))
		}
	}
	return votes
}

func TestVotesAreChangedWithdrawnAndClosed(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		all, id := band(t, cluster, "Alice", "Bob", "Carol")
		alice, bob, carol := all[0], all[1], all[2]
		poll := alice.sendPoll(t, id)
		wantTally := func(what string, want ...int) {
			t.Helper()
			everywhere(t, what, all, func(d *device) bool { return slices.Equal(d.tally(t, poll), want) })
		}
		wantTally("the poll", 0, 0)
		bob.vote(t, poll, 0)
		alice.next(t, "the event of the vote", func(e client.Event) bool {
			return e.Kind == client.EventUpdate && e.Text == client.UpdateVote && *e.Contact == bob.id()
		})
		carol.vote(t, poll, 0)
		wantTally("votes", 2, 0)
		bob.vote(t, poll, 1)
		wantTally("a changed vote", 1, 1)
		bob.vote(t, poll, 0)
		carol.vote(t, poll)
		wantTally("a repeated and a withdrawn vote", 1, 0)

		for _, options := range [][]int{{0, 1}, {2}, {-1}} {
			if _, err := bob.Message(poll).Vote(t.Context(), options...); !errors.Is(err, client.ErrInvalid) {
				t.Errorf("vote for %v: got %v, want invalid", options, err)
			}
		}
		if _, err := alice.Message(poll).Edit(t.Context(), "Which day?\n1. Never\n2. Sunday"); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("edit: got %v, want invalid", err)
		}
		if _, err := bob.Message(poll).ClosePoll(t.Context()); !errors.Is(err, client.ErrDenied) {
			t.Errorf("close another's poll: got %v, want denied", err)
		}
		_, err := alice.Message(poll).ClosePoll(t.Context())
		must(t, err)
		everywhere(t, "the result", all, func(d *device) bool {
			m, _ := d.only(t, poll.ID)
			return m.Poll.Closed && m.Poll.Turnout() == 1 && slices.Equal(m.Poll.Choices(bob.id()), []int{0}) &&
				m.Text == whichDayText && !m.Edited && len(m.Reactions) == 0
		})
		if _, err := carol.Message(poll).Vote(t.Context(), 1); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("vote in a closed poll: got %v, want invalid", err)
		}
	})
}

func TestInvalidPollIsNotSent(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		for name, spoil := range map[string]func(*client.Outgoing){
			"no question":     func(m *client.Outgoing) { m.Poll.Question = " " },
			"long question":   func(m *client.Outgoing) { m.Poll.Question = strings.Repeat("?", client.MaxPollQuestion+1) },
			"one option":      func(m *client.Outgoing) { m.Poll.Options = []string{"a"} },
			"13 options":      func(m *client.Outgoing) { m.Poll.Options = strings.Split("abcdefghijklm", "") },
			"repeated option": func(m *client.Outgoing) { m.Poll.Options[0] = "Sunday" },
			"two lines":       func(m *client.Outgoing) { m.Poll.Options[1] = "a\n3. b" },
			"with a text":     func(m *client.Outgoing) { m.Text = "hello" },
		} {
			m := whichDay()
			spoil(&m)
			if _, err := alice.Send(t.Context(), alice.id(), m); !errors.Is(err, client.ErrInvalid) {
				t.Errorf("%s: got %v, want invalid", name, err)
			}
		}
	})
}

func TestScheduledPollIsAPoll(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		_, err := alice.Schedule(t.Context(), alice.id(), whichDay(), time.Now().Add(time.Second))
		must(t, err)
		if m := alice.message(t, whichDayText); m.Poll == nil {
			t.Errorf("got %+v, want a poll", m)
		}
	})
}

func TestVotesThatExceedAChunkReachHistoriesRepairsAndBackups(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, words := create(t, cluster, "Alice")
		poll := alice.sendPoll(t, alice.id())
		wantVotes := func(what string, d *device, n int) {
			t.Helper()
			if got := d.tally(t, poll); !slices.Equal(got, []int{n, 0}) {
				t.Fatalf("%s: got the votes %v, want %d and 0", what, got, n)
			}
		}
		must(t, alice.SeedVotes(poll, 900))
		second := link(t, cluster, alice, words, "alice-2")
		second.whole(t)
		wantVotes("history", second, 900)

		must(t, alice.SeedVotes(poll, 1000))
		must(t, second.Doubt())
		time.Sleep(time.Hour)
		wantVotes("repair", second, 1000)

		alice.backUp(t)
		alice.stop()
		second.stop()
		wantVotes("backup", restored(t, cluster, words), 1000)
	})
}

func TestVotesThatOutgrowAPlannedChunkReachTheHistory(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, words := create(t, cluster, "Alice")
		poll := alice.sendPoll(t, alice.id())
		must(t, alice.SeedVotes(poll, 1))
		second := link(t, cluster, alice, words, "alice-2")
		second.whole(t)
		must(t, alice.WaitHistoriesSent(patient(t)))
		alice.damage(t, func(stopped *client.Client) error {
			must(t, stopped.Device(second.Account().Device).SendHistory(patient(t)))
			return stopped.SeedVotes(poll, 1000)
		})
		second.whole(t)
		if got := second.tally(t, poll); !slices.Equal(got, []int{1000, 0}) {
			t.Errorf("got the votes %v, want 1000 and 0", got)
		}
	})
}
