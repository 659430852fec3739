package client_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// createOld makes an account with more certificates than a message carries.
func createOld(t *testing.T, m home, name string) *device {
	t.Helper()
	d, _ := create(t, m, name)
	for week := range account.MaxLinks + 1 {
		_, err := d.Device(d.Account().Device).Rename(patient(t), fmt.Sprint("week ", week))
		must(t, err)
	}
	return d
}

func createCounting(t *testing.T, m home, name string) (*device, *countingLookups) {
	t.Helper()
	n := new(countingLookups)
	cfg := config(t, m, name)
	cfg.SetNetwork(func(inner client.Network) client.Network {
		n.Network = inner
		return n
	})
	d, _ := createWith(t, cfg, name)
	return d, n
}

func (d *device) requests(t *testing.T) []client.Request {
	t.Helper()
	all, err := d.Requests(t.Context())
	must(t, err)
	return all
}

func TestOldAccountBecomesTheContactOfItsInviter(t *testing.T) {
	testenv.Extended(t)
	onOneNode(t, func(t *testing.T, m *swarmtest.World) {
		alice, _ := create(t, m, "Alice")
		old := createOld(t, m, "Olga")
		invitation, err := alice.Invite(patient(t), client.InviteOptions{NoAdmission: true})
		must(t, err)
		must(t, old.AcceptInvitation(patient(t), invitation.Link))
		old.send(t, alice.id(), "hello")
		time.Sleep(time.Minute)

		if contact, err := alice.Contact(old.id()).Get(t.Context()); err != nil || !contact.Approved {
			t.Errorf("got the contact %+v, %v, want an approved one", contact, err)
		}
		alice.wantFrom(t, old.id(), []string{"hello"}, nil)
		if got := alice.requests(t); len(got) != 0 {
			t.Errorf("got the requests %+v, want none", got)
		}
	})
}

func TestUsedUpInvitationCausesNoLookup(t *testing.T) {
	testenv.Extended(t)
	onOneNode(t, func(t *testing.T, m *swarmtest.World) {
		alice, lookups := createCounting(t, m, "Alice")
		first, _ := create(t, m, "Bob")
		old := createOld(t, m, "Olga")
		invitation, err := alice.Invite(patient(t), client.InviteOptions{NoAdmission: true})
		must(t, err)
		must(t, first.AcceptInvitation(patient(t), invitation.Link))
		time.Sleep(time.Minute)
		before := lookups.count.Load()
		must(t, old.AcceptInvitation(patient(t), invitation.Link))
		time.Sleep(time.Minute)
		if got := lookups.count.Load() - before; got != 0 {
			t.Errorf("got %d lookups, want none", got)
		}
	})
}

func TestInvitationOfAnOldStrangerIsARequest(t *testing.T) {
	testenv.Extended(t)
	onOneNode(t, func(t *testing.T, m *swarmtest.World) {
		carol, lookups := createCounting(t, m, "Carol")
		old := createOld(t, m, "Olga")
		g, err := old.CreateGroup(patient(t), client.GroupInfo{Name: new("club")}, client.GroupShared)
		must(t, err)
		must(t, old.Group(g.ID).Add(patient(t), 0, carol.id()))
		time.Sleep(time.Minute)
		must(t, carol.SyncToHeads(patient(t)))

		if got := lookups.count.Load(); got != 0 {
			t.Errorf("Carol's device made %d lookups before she opened the request", got)
		}
		got := carol.requests(t)
		if len(got) != 1 || !got[0].Claimed || got[0].Last.Text != "(an invitation to a group)" {
			t.Fatalf("got the requests %+v, want an unverified invitation", got)
		}
		must(t, carol.Contact(old.id()).CheckRequest(patient(t)))
		if view, err := carol.Group(g.ID).Get(t.Context()); err != nil || view.Status != client.GroupInvited {
			t.Errorf("got the status %q, %v, want invited", view.Status, err)
		}
		if got := carol.requests(t); len(got) != 0 {
			t.Errorf("got the requests %+v after opening, want none", got)
		}
	})
}

func TestRequestOfAnOldStrangerOutlastsItsDayKey(t *testing.T) {
	testenv.Extended(t)
	onOneNode(t, func(t *testing.T, m *swarmtest.World) {
		carol, _ := create(t, m, "Carol")
		old := createOld(t, m, "Olga")
		old.send(t, carol.id(), "hello")
		time.Sleep(time.Minute)
		used := carol.Retained()
		carol.stop()
		old.stop()
		time.Sleep(4 * 24 * time.Hour)
		carol = carol.reopen(t)
		time.Sleep(time.Minute)
		if now := carol.Retained(); slices.Contains(now, used[0]) {
			t.Fatalf("got the day keys %v, want %v erased", now, used)
		}

		must(t, carol.Contact(old.id()).CheckRequest(patient(t)))
		carol.wantFrom(t, old.id(), []string{"hello"}, nil)
	})
}

func TestRequestOfAnOldStrangerDisappearsAndIsWithdrawn(t *testing.T) {
	testenv.Extended(t)
	onOneNode(t, func(t *testing.T, m *swarmtest.World) {
		carol, lookups := createCounting(t, m, "Carol")
		old := createOld(t, m, "Olga")
		wantClaimed := func(want ...string) {
			t.Helper()
			time.Sleep(time.Minute)
			claimed, err := carol.Contact(old.id()).Claimed(t.Context())
			must(t, err)
			var got []string
			for _, m := range claimed {
				got = append(got, m.Text)
			}
			if !slices.Equal(got, want) {
				t.Errorf("got the request %q, want %q", got, want)
			}
		}
		chat := old.Conversation(carol.id())
		regretted := old.send(t, carol.id(), "regretted")
		must(t, chat.SetTimer(patient(t), client.Timer{After: 150 * time.Second}))
		old.send(t, carol.id(), "timed")
		must(t, chat.SetTimer(patient(t), client.Timer{After: time.Hour, AfterRead: true}))
		old.send(t, carol.id(), "once")
		wantClaimed("regretted", "timed", "(a disappearing message)")

		_, err := old.Message(client.Ref{Author: old.id(), ID: regretted.ID}).DeleteForEveryone(patient(t))
		must(t, err)
		wantClaimed("timed", "(a disappearing message)")
		wantClaimed("(a disappearing message)")
		if got := lookups.count.Load(); got != 0 {
			t.Errorf("Carol's device made %d lookups before she opened the request", got)
		}

		must(t, carol.Contact(old.id()).CheckRequest(patient(t)))
		for text, want := range map[string]bool{"regretted": false, "timed": false, "once": true} {
			if got := carol.finds(t, text); got != want {
				t.Errorf("after opening, %q is shown: got %v, want %v", text, got, want)
			}
		}
	})
}
