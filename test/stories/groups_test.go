package stories

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// sees waits until a group looks as f says.
func (d *device) sees(t *testing.T, id ident.GroupID, what string, f func(client.Group) bool) {
	t.Helper()
	if g, err := d.Group(id).Wait(patient(t), f); err != nil {
		t.Fatalf("%s waits until %s: %v; has %+v", d.cfg.Label, what, err, g)
	}
}

func is(s client.GroupStatus) func(client.Group) bool {
	return func(g client.Group) bool { return g.Status == s }
}

func joined(n int) func(client.Group) bool {
	return func(g client.Group) bool {
		invited := func(m client.GroupMember) bool { return m.Status == "invited" }
		waiting := slices.ContainsFunc(g.Members, invited)
		return g.Status == client.GroupJoined && len(g.Members) == n && !waiting
	}
}

// founds makes a group of d and somebody who lets d invite them.
func (d *device) founds(t *testing.T, with *device) ident.GroupID {
	t.Helper()
	name := "band"
	g, err := d.CreateGroup(patient(t), client.GroupInfo{Name: &name}, client.GroupShared)
	must(t, "create group", err)
	must(t, "add", d.Group(g.ID).Add(patient(t), 0, with.id()))
	with.sees(t, g.ID, "in", joined(2))
	return g.ID
}

func TestLifeOfAClosedGroup(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
		alice, bob, carol := create(t, w, "alice"), create(t, w, "bob"), create(t, w, "carol")
		bob.knows(t, alice)
		name := "band"
		g, err := alice.CreateGroup(patient(t), client.GroupInfo{Name: &name}, client.GroupShared)
		must(t, "create group", err)
		must(t, "add", alice.Group(g.ID).Add(patient(t), 0, bob.id(), carol.id()))
		carol.sees(t, g.ID, "she is invited by a stranger", is(client.GroupInvited))
		must(t, "accept", carol.Group(g.ID).Accept(patient(t)))
		for _, d := range []*device{alice, bob, carol} {
			d.sees(t, g.ID, "all three are members", joined(3))
		}

		for _, from := range []*device{alice, bob, carol} {
			text := from.cfg.Label + " speaks"
			from.writes(t, g.ID, text)
			for _, to := range []*device{alice, bob, carol} {
				if to != from {
					to.gets(t, text)
				}
			}
		}

		must(t, "remove", alice.Group(g.ID).Remove(patient(t), carol.id()))
		carol.sees(t, g.ID, "she is out", is(client.GroupRemoved))
		bob.sees(t, g.ID, "two are left", joined(2))
		bob.writes(t, g.ID, "among ourselves")
		alice.gets(t, "among ourselves")
		if slices.Contains(carol.texts(t, g.ID.String()), "among ourselves") {
			t.Error("carol has a message that was written after her removal")
		}
	})
}

var formsOfGroups = []client.GroupForm{client.GroupShared, client.GroupOwnKeys, client.GroupPublic}

// invites makes a group of some form and invites others to it.
func (d *device) invites(t *testing.T, form client.GroupForm, others ...*device) ident.GroupID {
	t.Helper()
	name := "tea"
	g, err := d.CreateGroup(patient(t), client.GroupInfo{Name: &name}, form)
	must(t, "create group", err)
	for _, o := range others {
		must(t, "add", d.Group(g.ID).Add(patient(t), 0, o.id()))
	}
	return g.ID
}

// getsAll waits for messages in any order.
func (d *device) getsAll(t *testing.T, texts ...string) map[string]client.Message {
	t.Helper()
	all := map[string]client.Message{}
	for len(texts) > 0 {
		got := d.next(t, "messages", func(e client.Event) bool {
			return e.Kind == client.EventMessage && slices.Contains(texts, e.Message.Text)
		}).Message
		all[got.Text] = *got
		texts = slices.DeleteFunc(texts, func(s string) bool { return s == got.Text })
	}
	return all
}

func TestInvitedFriendSpeaksWithNoAdminOnline(t *testing.T) {
	t.Parallel()
	for _, form := range formsOfGroups {
		t.Run(string(form), func(t *testing.T) {
			testenv.LongExcept(t, "own-keys")
			swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
				alice, bob, carol := create(t, w, "alice"), create(t, w, "bob"), create(t, w, "carol")
				bob.knows(t, alice)
				bob.stop()
				id := alice.invites(t, form, bob, carol)
				must(t, "invitations leave", alice.Flush(patient(t)))
				alice.stored(t, alice.writes(t, id, "who wants some?"))
				alice.stop()
				bob.reopen(t)
				bob.sees(t, id, "he is in", is(client.GroupJoined))
				bob.gets(t, "who wants some?")
				bob.writes(t, id, "with milk?")
				carol.sees(t, id, "she is invited by a stranger", is(client.GroupInvited))
				must(t, "accept", carol.Group(id).Accept(patient(t)))
				carol.sees(t, id, "she is in", joined(3))
				carol.writes(t, id, "with sugar")
				bob.gets(t, "with sugar")
				alice.reopen(t)
				alice.getsAll(t, "with milk?", "with sugar")
			})
		})
	}
}

// TestRemovedAndAddedAgainOnTwoDevices: the newer stay wins on both, whichever comes back first, and with
// clocks that differ by hours.
func TestRemovedAndAddedAgainOnTwoDevices(t *testing.T) {
	testenv.Extended(t)
	testenv.NoRace(t)
	t.Parallel()
	for _, form := range formsOfGroups {
		for _, first := range []string{"laptop", "phone"} {
			if testing.Short() && form != client.GroupPublic {
				continue
			}
			t.Run(string(form)+" "+first, func(t *testing.T) {
				testenv.LongExcept(t, "shared_phone")
				swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
					alice, laptop := create(t, w, "alice"), create(t, w, "bob")
					laptop.knows(t, alice)
					phone := laptop.link(t, w, "bob-phone")
					id := alice.invites(t, form, laptop)
					both := []*device{laptop, phone}
					for _, d := range both {
						d.sees(t, id, "in", joined(2))
					}
					laptop.stop()
					phone.stop()
					phone.cfg.Clock = func() time.Time { return time.Now().Add(5 * time.Hour) }
					if first == "phone" {
						slices.Reverse(both)
					}
					for range 2 {
						must(t, "remove", alice.Group(id).Remove(patient(t), laptop.id()))
						must(t, "add again", alice.Group(id).Add(patient(t), 0, laptop.id()))
						must(t, "invitations leave", alice.Flush(patient(t)))
						for _, d := range both {
							d.reopen(t)
							alice.sees(t, id, "Bob is back", joined(2))
						}
						alice.writes(t, id, "welcome back")
						for _, d := range both {
							d.gets(t, "welcome back")
							d.sees(t, id, "back", joined(2))
						}
						both[0].stop()
						time.Sleep(time.Minute)
						both[1].stop()
						slices.Reverse(both)
					}
				})
			})
		}
	}
}

// TestAccountThatMissedAnInvitationIsInvitedAgain: who had the admin blocked as it came, and who declined.
func TestAccountThatMissedAnInvitationIsInvitedAgain(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
		alice, bob, carol := create(t, w, "alice"), create(t, w, "bob"), create(t, w, "carol")
		bob.knows(t, alice)
		must(t, "block", bob.Contact(alice.id()).Block(patient(t)))
		id := alice.invites(t, client.GroupShared, bob, carol)
		carol.sees(t, id, "she is invited by a stranger", is(client.GroupInvited))
		must(t, "decline", carol.Group(id).Decline(patient(t)))
		alice.sees(t, id, "Carol declined", invitation(carol, "declined"))
		time.Sleep(time.Minute)
		if _, err := bob.Group(id).Get(patient(t)); err == nil {
			t.Error("Bob has an invitation of somebody blocked")
		}
		must(t, "unblock", bob.Contact(alice.id()).Unblock(patient(t)))
		bob.knows(t, alice)
		must(t, "add again", alice.Group(id).Add(patient(t), 0, bob.id(), carol.id()))
		bob.sees(t, id, "he is in", is(client.GroupJoined))
		carol.sees(t, id, "she is invited again", is(client.GroupInvited))
		must(t, "accept", carol.Group(id).Accept(patient(t)))
		alice.sees(t, id, "all are in", joined(3))
	})
}

// invitation reports whether somebody's invitation has come so far.
func invitation(of *device, state string) func(client.Group) bool {
	return func(g client.Group) bool {
		return slices.ContainsFunc(g.Members,
			func(m client.GroupMember) bool { return m.Account == of.id() && m.Invitation == state })
	}
}
