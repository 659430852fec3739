package webui

import (
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// invitesToNewGroup returns the group's ID and the link.
func (b *browser) invitesToNewGroup(name string) (group, link string) {
	b.do("group.create", "name", name)
	b.sees("head", name)
	groups, err := b.sess.Client.Groups(b.t.Context())
	must(b.t, err)
	group = groups[0].ID.String()
	b.do("invite.create", "groups", group, "uses", "3", "label", "flyer")
	b.sees("dialog", "starling:invite/")
	_, link, _ = strings.Cut(b.html("dialog"), "<code>")
	link, _, _ = strings.Cut(link, "</code>")
	return group, link
}

func TestInviteServesPeopleWithAndWithoutAnAccount(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob, fresh := newBrowser(t, w, "Alice"), newBrowser(t, w, "Bob"), newBrowser(t, w, "")
		group, link := alice.invitesToNewGroup("Walkers") // an open cluster needs no permission

		fresh.do("follow", "link", w.ClusterFile().Link().String())
		fresh.do("follow", "link", link)
		fresh.sees("start", "Alice")
		fresh.sees("start", "Walkers")
		fresh.do("start.create", "name", "Carol")
		alice.sees("head", "2 members")

		bob.do("write", "name", "Join us: "+link)
		bob.sees("dialog", "Walkers")
		bob.do("cluster.use", "link", link)
		alice.sees("head", "3 members")
		bob.do("invite", "peer", group)
		bob.sees("dialog", "Only admins can invite")
		alice.do("invite", "peer", group)
		alice.sees("dialog", "flyer")
	})
}

func TestFirstScreenSaysThatAnInvitationWasWithdrawn(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		must(t, w.SetLimit(t.Context(), "user-invites", 3))
		alice, fresh := newBrowser(t, w, "Alice"), newBrowser(t, w, "")
		_, link := alice.invitesToNewGroup("Walkers")
		alice.do("invite.revoke", "id", "flyer")
		alice.sees("dialog", "has ended")
		fresh.do("follow", "link", link)
		fresh.sees("start", "The invitation was revoked")
	})
}
