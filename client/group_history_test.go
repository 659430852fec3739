package client_test

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// said returns the texts in a group's conversation, oldest first.
func (d *device) said(t testing.TB, id ident.GroupID) (out []string) {
	t.Helper()
	for _, m := range d.written(t, id) {
		out = append(out, m.Text)
	}
	return out
}

// TestNewcomerReadsEarlierGenerations: who is added with days of history reads what was written in them under
// keys that are over, by members who have left since, too; who is added without reads what comes.
func TestNewcomerReadsEarlierGenerations(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		all := friends(t, cluster, "Alice", "Bob", "Carol", "Dave", "Erin")
		alice, bob, carol, dave, erin := all[0], all[1], all[2], all[3], all[4]
		id := alice.group(t, "band").ID
		alice.let(t, id, bob)
		alice.let(t, id, erin)
		erin.say(t, id, "one")
		ok(t, "rekey", alice.Group(id).Rekey(patient(t)))
		bob.in(t, id, "the second generation", func(g client.Group) bool { return g.Generation == 2 })
		bob.say(t, id, "two")
		ok(t, "remove", alice.Group(id).Remove(patient(t), erin.id()))
		alice.say(t, id, "three")
		ok(t, "add", alice.Group(id).Add(patient(t), 7, carol.id()))
		carol.in(t, id, "joined", status(client.GroupJoined))
		alice.let(t, id, dave)
		alice.say(t, id, "four")
		want := []string{"one", "two", "three", "four"}
		carol.until(t, "all four messages", func() bool { return slices.Equal(carol.said(t, id), want) })
		dave.until(t, "the last message", func() bool { return slices.Equal(dave.said(t, id), want[3:]) })
		for _, m := range carol.written(t, id)[:3] {
			if left := m.From == erin.id(); m.Unverified != left || m.FromName == "" {
				t.Errorf("got %+v, want its author, verified unless no member any more", m)
			}
		}
		carol = carol.reopen(t)
		bob.say(t, id, "five")
		carol.until(t, "what comes later", func() bool {
			return slices.Equal(carol.said(t, id),
				append(want, "five"))
		})
		if first := carol.notices(t, id)[0].Notice; first.Kind != client.NoticeInvited ||
			!slices.Equal(first.Members, []ident.AccountID{carol.id()}) {
			t.Errorf("the first notice is %+v, want none of what happened before she was invited", first)
		}
	})
}

// TestDevicesOfANewcomerReadTheSame: what one device of a newcomer opens of earlier generations the others do
// too: one that is there when it comes in, one that is off then, one that is linked later, and one that lost
// everything and has a handover of a later generation.
func TestDevicesOfANewcomerReadTheSame(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		bob, _ := create(t, cluster, "Bob")
		carol, carol2 := twoDevices(t, cluster, "Carol")
		approve(t, alice, bob)
		approve(t, alice, carol)
		away := linkByInvite(t, cluster, carol, "Carol-3")
		away.stop()
		id := alice.group(t, "band").ID
		alice.let(t, id, bob)
		bob.say(t, id, "one")
		ok(t, "rekey", alice.Group(id).Rekey(patient(t)))
		alice.say(t, id, "two")
		ok(t, "rekey", alice.Group(id).Rekey(patient(t)))
		ok(t, "add", alice.Group(id).Add(patient(t), 7, carol.id()))
		carol.in(t, id, "joined", status(client.GroupJoined))
		carol.say(t, id, "three")
		want := []string{"one", "two", "three"}
		all := func(d *device) {
			t.Helper()
			d.until(t, "all that the group wrote, verified", func() bool {
				// in the order in which it came: by copies, a history, the group's mailbox
				for _, m := range d.written(t, id) {
					if m.Unverified || m.Mine != (m.Text == "three") {
						return false
					}
				}
				return slices.Equal(slices.Sorted(slices.Values(d.said(t, id))),
					slices.Sorted(slices.Values(want)))
			})
		}
		for _, d := range []*device{carol, carol2} {
			all(d)
		}
		ok(t, "rekey", alice.Group(id).Rekey(patient(t)))
		carol.in(t, id, "the next generation", func(g client.Group) bool { return g.Generation == 4 })
		alice.say(t, id, "four")
		want = append(want, "four")
		away = away.reopen(t)
		tablet := linkByInvite(t, cluster, carol, "Carol-4")
		carol2.in(t, id, "the next generation", func(g client.Group) bool { return g.Generation == 4 })
		carol2 = carol2.damage(t, func(c *client.Client) error { return c.EmptyGroup(id) })
		for _, d := range []*device{carol, carol2, away, tablet} {
			all(d)
		}
	})
}

// The link of a public group decrypts messages from before the join, but no device shows them.
func TestDevicesOfASelfJoinedMemberStartAtTheSameMessage(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		bob, bob2 := twoDevices(t, cluster, "Bob")
		name := "square"
		g, err := alice.CreateGroup(patient(t), client.GroupInfo{Name: &name}, client.GroupPublic)
		ok(t, "create", err)
		link, err := alice.Group(g.ID).CreateLink(patient(t), time.Now().Add(time.Hour), 1, 0)
		ok(t, "make link", err)
		alice.say(t, g.ID, "before")
		_, err = bob.JoinGroup(patient(t), link.Link)
		ok(t, "join", err)
		alice.say(t, g.ID, "after")
		for i, d := range []*device{bob, bob2} {
			d.in(t, g.ID, "joined", status(client.GroupJoined))
			d.until(t, "the message", func() bool { return slices.Contains(d.said(t, g.ID), "after") })
			if got := d.said(t, g.ID); len(got) != 1 {
				t.Errorf("device %d shows %q, want only the message after the join", i+1, got)
			}
		}
	})
}
