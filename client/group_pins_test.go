package client_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// wantPins checks all of a group's texts on a device. Each must be pinned; "*" follows one that an admin has passed on.
func (d *device) wantPins(t *testing.T, id ident.GroupID, admin *device, want ...string) {
	t.Helper()
	time.Sleep(time.Minute)
	all, err := d.Messages(t.Context(), client.Filter{Conversation: id.String()})
	must(t, err)
	pinned, err := d.Conversation(id).Pinned(t.Context())
	must(t, err)
	var got []string
	for _, m := range all {
		if m.PassedOnBy != nil && *m.PassedOnBy == admin.id() {
			m.Text += "*"
		}
		if m.Notice == nil && !m.Deleted {
			got = append(got, m.Text)
		}
	}
	if !slices.Equal(got, want) || len(pinned) != len(want) {
		t.Errorf("%s: got %q with %d pins, want %q", d.Account().Name, got, len(pinned), want)
	}
}

func TestLinkWithHistoryBringsOlderPinnedMessages(t *testing.T) {
	for _, form := range []client.GroupForm{client.GroupShared, client.GroupPublic} {
		t.Run(fmt.Sprint(form), func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) { linkBringsPins(t, m, form) })
		})
	}
}

func linkBringsPins(t *testing.T, m mailboxes, form client.GroupForm) {
	all := friends(t, m, "Alice", "Bob")
	alice, bob := all[0], all[1]
	id := alice.groupOf(t, "choir", form).ID
	alice.add(t, id, bob)
	bob.in(t, id, "Bob is in", members(2))
	check := func(_ client.Message, err error) {
		t.Helper()
		must(t, err)
	}
	pin := func(from *device, m client.Outgoing) client.Ref {
		ref := from.posts(t, id, m)
		check(alice.Message(ref).Pin(patient(t)))
		return ref
	}
	joins := func(name string, history int) *device {
		d, _ := create(t, m, name)
		l, err := alice.Group(id).CreateLink(patient(t), time.Now().Add(time.Hour), 1, history)
		must(t, err)
		_, err = d.JoinGroup(patient(t), l.Link)
		must(t, err)
		return d
	}
	welcome, rules := pin(alice, client.Outgoing{Text: "welcome"}), pin(bob, client.Outgoing{Text: "rules"})
	pin(bob, client.Outgoing{Text: "disappears", Expire: &client.Timer{After: 28 * day}})
	check(bob.Message(pin(bob, client.Outgoing{Text: "deleted"})).DeleteForEveryone(patient(t)))
	bob.posts(t, id, client.Outgoing{Text: "not pinned"})
	for range 3 {
		useTomorrow(t, &alice, &bob)
	}
	pin(bob, client.Outgoing{Text: "recent"})

	carol := joins("Carol", 1)
	carol.wantPins(t, id, alice, "welcome*", "rules*", "recent")
	dave := joins("Dave", 0)
	dave.wantPins(t, id, alice)
	if late, err := alice.Message(welcome).Latecomers(t.Context()); len(late) != 2 || err != nil {
		t.Errorf("got the latecomers %v, %v, want Carol and Dave", late, err)
	}
	if requests, _ := carol.Requests(t.Context()); len(requests) > 0 {
		t.Errorf("Carol has the message requests %v", requests)
	}

	check(bob.Message(rules).Edit(patient(t), "new rules"))
	check(alice.Message(welcome).DeleteForEveryone(patient(t)))
	carol.wantPins(t, id, alice, "new rules*", "recent")
}
