package client_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

func (d *device) person(t *testing.T, in ident.Peer, of *device) client.Contact {
	t.Helper()
	p, err := d.Conversation(in).Person(t.Context(), of.id())
	must(t, err)
	return p
}

func TestPassedNameCountsOnlyInItsGroup(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		people := map[string]*device{}
		for _, name := range []string{"Alice", "Mallory", "Ben", "Carol", "Dave", "Erin"} {
			people[name], _ = create(t, m, name)
		}
		alice, mallory, ben, carol := people["Alice"], people["Mallory"], people["Ben"], people["Carol"]
		club, side := alice.group(t, "club").ID, mallory.group(t, "side").ID
		toClub, err := alice.Group(club).CreateLink(patient(t), time.Now().Add(48*time.Hour), 9, 0)
		must(t, err)
		toSide, err := mallory.Group(side).CreateLink(patient(t), time.Now().Add(48*time.Hour), 9, 0)
		must(t, err)
		join := func(d *device, link client.GroupLink) {
			t.Helper()
			_, err := d.JoinGroup(patient(t), link.Link)
			must(t, err)
			time.Sleep(30 * time.Minute)
		}
		join(ben, toSide)
		alice.stop()
		join(ben, toClub) // he only asks, so that no profile reaches the club
		ben.stop()
		alice = alice.reopen(t)
		join(alice, toSide)
		join(carol, toClub)

		must(t, mallory.InventName(ben.id(), "Owes us money", unixms.Of(time.Now())))
		join(people["Dave"], toSide) // the admins list names after a join
		join(people["Erin"], toClub)
		if got := alice.person(t, side, ben); got.Name != "Owes us money" || !got.NameUnconfirmed {
			t.Errorf("in Mallory's group: got %+v, want her name for Ben, unconfirmed", got)
		}
		for _, d := range []*device{alice, carol, people["Erin"]} {
			if got := d.person(t, club, ben).Name; got != "Ben" {
				t.Errorf("%s sees Ben in the club as %q", d.Account().Name, got)
			}
		}
		if got := alice.person(t, ben.id(), ben).Name; got != "" {
			t.Errorf("outside the groups: got %q, want no name", got)
		}
	})
}

func TestNamesakeIsMarkedWhereverItIsNamed(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		id, link := alice.open(t, "club", 5)
		other, _ := create(t, m, "b0b")
		other.walkIn(t, link)
		other.send(t, id, "it's me")
		if got := alice.message(t, "it's me"); !got.FromNamesake {
			t.Errorf("got %+v, want its author marked", got)
		}
		time.Sleep(time.Minute)
		want := "b0b (" + other.id().Short() + "…) joined by a link"
		if notices := alice.notices(t, id); notices[len(notices)-1].Text != "B"+want[1:] {
			t.Errorf("notice: got %q, want %q", notices[len(notices)-1].Text, want)
		}
		g, err := alice.Group(id).Get(t.Context())
		must(t, err)
		if !slices.ContainsFunc(g.Members, func(m client.GroupMember) bool { return m.Account == other.id() && m.Namesake }) {
			t.Errorf("got the members %+v, want the stranger marked", g.Members)
		}
		if alice.person(t, bob.id(), bob).Namesake {
			t.Error("the contact is marked in his own conversation")
		}

		must(t, other.Rename(patient(t), "Robert"))
		time.Sleep(15 * time.Minute)
		if got := alice.person(t, id, other); got.Name != "Robert" || got.Namesake {
			t.Errorf("after a rename: got %+v, want no mark", got)
		}
		_, err = alice.AddContact(patient(t), bob.id(), "Robert")
		must(t, err)
		if !alice.person(t, id, other).Namesake {
			t.Error("the name of a contact's nickname is not marked")
		}
	})
}

// silentClub is a public group in which Ben has never written, and Carol came after him.
func silentClub(t *testing.T, m mailboxes) (alice, ben, carol *device, words string, id ident.GroupID) {
	alice, _ = create(t, m, "Alice")
	ben, _ = create(t, m, "Ben")
	carol, words = create(t, m, "Carol")
	id, l := alice.open(t, "club", 5)
	ben.walkIn(t, l)
	time.Sleep(20 * time.Minute)
	ben.stop()
	carol.walkIn(t, l)
	time.Sleep(20 * time.Minute)
	return alice, ben, carol, words, id
}

func TestNamesOfAnEndedGroupReachOtherDevices(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, ben, carol, words, id := silentClub(t, m)
		must(t, alice.Group(id).Remove(patient(t), ben.id()))
		time.Sleep(time.Minute)
		must(t, alice.Group(id).Disband(patient(t)))
		time.Sleep(time.Minute)
		said := func(d *device) (out []string) {
			for _, n := range d.notices(t, id) {
				out = append(out, n.Text)
			}
			return out
		}
		before := said(carol)
		tablet := link(t, m, carol, words, "tablet")
		time.Sleep(20 * time.Minute)
		if linked := said(tablet); !slices.Equal(before, linked) {
			t.Errorf("got %q on a linked device, want %q", linked, before)
		}
		carol.backUp(t)
		carol.stop()
		again := restored(t, m, words)
		time.Sleep(20 * time.Minute)
		if after := said(again); !slices.Equal(before, after) {
			t.Errorf("before the restore %q, after it %q", before, after)
		}
	})
}

func TestAnnouncementsNameAContact(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		carol, _ := create(t, m, "Carol")
		_, err := carol.AddContact(patient(t), bob.id(), "") // by his link or code, without a nickname
		must(t, err)
		bob.send(t, carol.id(), "hi")
		carol.message(t, "hi")
		id, l := alice.open(t, "club", 5)
		must(t, alice.Group(id).SetInfo(patient(t), client.GroupInfo{AdminsOnly: new(true)}))
		carol.walkIn(t, l)
		bob.walkIn(t, l)
		time.Sleep(20 * time.Minute)
		all := carol.notices(t, id)
		if got := all[len(all)-1].Text; !strings.Contains(got, "Bob") {
			t.Errorf("Carol's contact %q is announced as %q", carol.contact(t, bob.id()).Name, got)
		}
	})
}

// An inviter's name has no time, nor has one that a removed device may have sent.
func TestNameWithoutATimeReachesALinkedDevice(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		must(t, alice.InventName(bob.id(), "Bob", 0))
		tablet := link(t, m, alice, words, "tablet")
		time.Sleep(time.Minute)
		if got := tablet.person(t, bob.id(), bob).Name; got != "Bob" {
			t.Errorf("got %q, want Bob", got)
		}
	})
}
