package stories

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestOnlyAdminsPost(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := invited(t, w, "alice"), invited(t, w, "bob")
		g, err := alice.CreateGroup(patient(t), client.GroupInfo{Name: new("news")}, client.GroupShared)
		must(t, "create group", err)
		group := alice.Group(g.ID)
		bob.knows(t, alice)
		must(t, "add", group.Add(patient(t), 0, bob.id()))
		bob.sees(t, g.ID, "in", joined(2))
		mention := client.Outgoing{Text: "@alice psst", Mentions: []client.AccountID{alice.id()}}
		_, err = bob.Schedule(patient(t), g.ID, mention, time.Now().Add(time.Minute))
		must(t, "schedule", err)

		must(t, "restrict", group.SetInfo(patient(t), client.GroupInfo{AdminsOnly: new(true)}))
		if err := group.SetInfo(patient(t), client.GroupInfo{Description: new(strings.Repeat("x", 2026))}); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("a description without room for the setting: got %v, want Invalid", err)
		}
		must(t, "describe", group.SetInfo(patient(t), client.GroupInfo{Description: new("Read it")}))
		bob.sees(t, g.ID, "the setting", func(g client.Group) bool { return g.Description == "Read it" && !g.CanPost() })
		_, sendErr := bob.Send(patient(t), g.ID, client.Outgoing{Text: "hello"})
		_, scheduleErr := bob.Schedule(patient(t), g.ID, client.Outgoing{Text: "hello"}, time.Now().Add(time.Hour))
		for what, err := range map[string]error{"send": sendErr, "schedule": scheduleErr} {
			if !errors.Is(err, client.ErrDenied) {
				t.Errorf("%s: got %v, want Denied", what, err)
			}
		}
		if row, err := bob.Conversation(g.ID).Get(t.Context()); err != nil || !row.ReadOnly {
			t.Errorf("the member's conversation: got %+v, %v, want it read-only", row, err)
		}

		time.Sleep(2 * time.Minute)
		all, err := alice.Messages(t.Context(), client.Filter{Conversation: g.ID.String(), Newest: true, Limit: 3})
		must(t, "list messages", err)
		if got, want := all[0].Text, "You changed who can post: only admins and moderators"; got != want {
			t.Errorf("notice: got %q, want %q", got, want)
		}
		if m := all[2]; m.Text != mention.Text || !m.Folded || m.MentionsMe || !m.HandedOut {
			t.Errorf("got %+v, want the scheduled message folded", m)
		}
		if row, err := alice.Conversation(g.ID).Get(t.Context()); err != nil || row.Unread+row.Mentions != 0 || row.LastText == mention.Text {
			t.Errorf("the admin's conversation: got %+v, %v, want no trace of the folded message", row, err)
		}
		events, err := alice.Consumer("bot").Read(t.Context(), client.Page{})
		must(t, "read events", err)
		for _, e := range events {
			if e.Kind == client.EventMessage && e.Message.Folded {
				t.Errorf("got %+v, want no event that notifies", e)
			}
		}
		quit(t, alice, bob)
	})
}

func TestPlainMemberJoinsACallButStartsNone(t *testing.T) {
	testenv.Extended(t)
	withCallers(t, 3, shortLink, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		group, _ := alice.gathers(t, w, bob, 0)
		must(t, "restrict", alice.Group(group).SetInfo(patient(t), client.GroupInfo{AdminsOnly: new(true)}))
		bob.sees(t, group, "the setting", func(g client.Group) bool { return g.AdminsOnly })
		if _, err := bob.StartCall(patient(t), group, call.Options{}); !errors.Is(err, client.ErrDenied) {
			t.Errorf("start a call: got %v, want Denied", err)
		}
		a := alice.calls(t, group)
		groupRings(t, "the admin's call", true, bob)
		bob.calls(t, group).Hangup()
		a.Hangup()
	})
}
