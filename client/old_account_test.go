package client_test

import (
	"fmt"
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
