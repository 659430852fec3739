package webui

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// openOnlyGroup shows the details of the account's group, and returns its ID.
func (b *browser) openOnlyGroup() string {
	time.Sleep(time.Minute)
	all, err := b.sess.Client.Groups(b.t.Context())
	must(b.t, err)
	b.do("open", "peer", all[0].ID.String())
	b.do("panel", "name", "details")
	return all[0].ID.String()
}

func TestClearMailboxIsOfferedOnlyWhenItIsNearlyFull(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3, Swarms: 1, QuotaBytes: 1 << 20}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := friends(t, w)
		alice.do("group.create", "name", "Walkers", "member", bob.id())
		group := bob.openOnlyGroup()
		offered := func(b *browser) bool {
			b.openOnlyGroup()
			return strings.Contains(b.html("details"), "Clear mailbox")
		}
		for _, want := range []bool{false, true} { // eleven of these texts fill it
			for range 5 {
				bob.do("send", "peer", group, "text", strings.Repeat("x", 60_000))
			}
			if admin, member := offered(alice), offered(bob); admin != want || member {
				t.Errorf("offered to the admin: %v, to a member: %v, want %v and false", admin, member, want)
			}
		}
		alice.take("done")
		alice.do("group.clear-mailbox", "group", group)
		time.Sleep(5 * time.Second)
		if strings.Contains(alice.html("details"), "Clear mailbox") {
			t.Errorf("still offered after the clearing, which returned %s", alice.take("done"))
		}
	})
}

func TestOnlyChosenAndEligibleMembersBecomeContacts(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := friends(t, w)
		carol, dave, eve := newBrowser(t, w, "Carol"), newBrowser(t, w, "Dave"), newBrowser(t, w, "Eve")
		args := []string{"name", "Walkers"}
		for _, b := range []*browser{bob, carol, dave, eve} {
			b.do("write", "name", alice.id())
			args = append(args, "member", b.id())
		}
		alice.do("group.create", args...)
		for _, b := range []*browser{carol, dave, eve} {
			b.do("send", "peer", b.openOnlyGroup(), "text", "hello")
		}
		bob.do("block", "peer", eve.id())
		group := bob.openOnlyGroup()
		bob.do("dialog", "name", "group-contacts")
		for b, want := range map[*browser]bool{alice: false, bob: false, carol: true, dave: true, eve: false} {
			if got := strings.Contains(bob.html("dialog"), b.id()); got != want {
				t.Errorf("%s is listed: %v, want %v", b.sess.Client.Account().Name, got, want)
			}
		}
		bob.inTab(func(p *page) {
			id := dave.sess.Client.Account().ID
			for _, m := range []client.GroupMember{
				{Account: id, Status: "member", Unverified: true},
				{Account: id, Status: "member", NameUnconfirmed: true},
				{Account: id, Status: "invited"},
			} {
				if p.mayBecomeContact(m) {
					t.Errorf("%+v is offered", m)
				}
			}
		})

		bob.do("group.contacts", "group", group, "member", carol.id(), "member", eve.id())
		for b, want := range map[*browser]bool{carol: true, dave: false, eve: false} {
			c, err := bob.sess.Client.Contact(b.sess.Client.Account().ID).Get(t.Context())
			if err != nil || c.Approved != want {
				t.Errorf("got %+v, %v, want Approved %v", c, err, want)
			}
		}
	})
}
