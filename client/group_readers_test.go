package client_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// posts sends a message to a group, and returns once all devices have it.
func (d *device) posts(t *testing.T, id ident.GroupID, m client.Outgoing) client.Ref {
	t.Helper()
	s, err := d.Send(patient(t), id, m)
	must(t, err)
	time.Sleep(10 * time.Second)
	return client.Ref{Author: d.id(), ID: s.ID}
}

func (d *device) readsAll(t *testing.T, id ident.GroupID) {
	t.Helper()
	_, err := d.Conversation(id).MarkRead(patient(t))
	must(t, err)
}

func (d *device) wantReaders(t *testing.T, ref client.Ref, unread, unknown int, want ...*device) {
	t.Helper()
	r, err := d.Message(ref).Readers(t.Context())
	must(t, err)
	same := func(got client.Reader, want *device) bool { return got.Account == want.id() }
	if r == nil || !slices.EqualFunc(r.Read, want, same) || r.Unread != unread || r.Unknown != unknown {
		t.Errorf("got %+v, want %d readers, %d others and %d unknown", r, len(want), unread, unknown)
	}
}

func TestAuthorLearnsWhichContactsHaveReadInAGroup(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		var members []*device
		id := alice.group(t, "choir").ID
		for _, name := range []string{"Bob", "Private", "Quiet", "Stranger"} {
			d, _ := create(t, m, name)
			members = append(members, d)
			if name != "Stranger" {
				befriend(t, alice, d)
			}
			l, err := alice.Group(id).CreateLink(patient(t), time.Now().Add(time.Hour), 1, 0)
			must(t, err)
			_, err = d.JoinGroup(patient(t), l.Link)
			must(t, err)
			time.Sleep(time.Minute)
		}
		bob := members[0]
		must(t, members[1].SetSetting(t.Context(), "receipts", false))
		must(t, members[2].SetSetting(t.Context(), "quiet", true))
		tablet := link(t, m, alice, words, "tablet")
		time.Sleep(time.Minute)
		tablet.stop()

		ref := alice.posts(t, id, client.Outgoing{Text: "rehearsal at eight"})
		alice.wantReaders(t, ref, 3, 1)
		for _, d := range members {
			d.readsAll(t, id)
		}
		time.Sleep(2 * time.Hour)
		alice.wantReaders(t, ref, 2, 1, bob)
		tablet = tablet.reopen(t) // it may get the receipt before the message
		laptop := link(t, m, alice, words, "laptop")
		time.Sleep(time.Minute)
		tablet.wantReaders(t, ref, 2, 1, bob)
		if r, _ := laptop.Message(ref).Readers(t.Context()); r == nil || len(r.Read) != 1 {
			t.Errorf("a device that was linked later has %+v, want one reader", r)
		}
		if r, _ := bob.Message(ref).Readers(t.Context()); r != nil {
			t.Errorf("another member has %+v, want nothing", r)
		}
		if got, _ := alice.Messages(t.Context(), client.Filter{Conversation: id.String()}); len(got[len(got)-1].Reactions) > 0 {
			t.Errorf("got the reactions %v, want none", got[len(got)-1].Reactions)
		}
	})
}

func TestReceiptsInALivelyGroupAreBatched(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		all, id := band(t, m, "Alice", "Bob")
		alice, bob := all[0], all[1]
		time.Sleep(time.Hour)
		bob.stop()
		var stores atomic.Int32
		bob = bob.reopenTapped(t, func(r *envelope.Request) error {
			if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.Inbox {
				stores.Add(int32(len(r.Ops)))
			}
			return nil
		})
		var refs []client.Ref
		for range 6 {
			refs = append(refs, alice.posts(t, id, client.Outgoing{Text: "and another thing"}))
			bob.readsAll(t, id)
		}
		alice.wantReaders(t, refs[0], 0, 0, bob)
		time.Sleep(2 * time.Minute)
		for _, ref := range refs {
			alice.wantReaders(t, ref, 0, 0, bob)
		}
		if got := stores.Load(); got != 2 {
			t.Errorf("got %d receipts for six messages within a minute, want 2", got)
		}
	})
}

// Members who have followed a take-over know the conversation under the old group's ID, and a newcomer under the new one's.
func TestReceiptsPassBetweenOldAndNewMembersAfterATakeOver(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		all, old := band(t, m, "Alice", "Bob")
		bob := all[1]
		time.Sleep(time.Minute)
		all[0].stop()
		for i := 0; ; i++ {
			pass(t, 10*wholeDay, &bob)
			if err := bob.Group(old).TakeOver(patient(t)); err == nil {
				break
			} else if i > 12 {
				t.Fatal(err)
			}
		}
		pass(t, 8*wholeDay, &bob)
		time.Sleep(3 * time.Hour)
		carol, _ := create(t, m, "Carol")
		befriend(t, bob, carol)
		l, err := bob.Group(old).CreateLink(patient(t), time.Now().Add(time.Hour), 1, 0)
		must(t, err)
		joined, err := carol.JoinGroup(patient(t), l.Link)
		must(t, err)
		time.Sleep(time.Minute)

		fromBob, fromCarol := bob.posts(t, old, client.Outgoing{Text: "welcome"}), carol.posts(t, joined.ID, client.Outgoing{Text: "thanks"})
		bob.readsAll(t, old)
		carol.readsAll(t, joined.ID)
		time.Sleep(time.Minute)
		bob.wantReaders(t, fromBob, 0, 0, carol)
		carol.wantReaders(t, fromCarol, 0, 0, bob)
	})
}
