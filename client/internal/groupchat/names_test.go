package groupchat

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// rename gives the account a name, as Client.Rename does.
func (d *device) rename(t testing.TB, name string) *device {
	t.Helper()
	ok(t, "rename", d.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		people.MetaProfileChanged.Set(tx, d.core.NowMS())
		d.IntroduceSoon(tx)
		return d.core.Docs(tx).Set(d.core.NowMS(), devicesync.ProfileName, "", devicesync.Text(name))
	}))
	return d
}

// showsNames holds if a group's members have exactly these names.
func showsNames(want ...string) func(View) bool {
	slices.Sort(want)
	return func(g View) bool {
		var got []string
		for _, m := range g.Members {
			got = append(got, m.Name)
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	}
}

// carriesNames reports whether names travel in a namespace of a group in which nobody writes.
func carriesNames(ns envelope.Namespace) bool {
	return ns == envelope.GroupMail || ns == envelope.GroupNotice
}

// nameMeter counts the bytes of such envelopes that a device fetches.
type nameMeter struct {
	core.Network
	fetched *atomic.Int64
}

func (n nameMeter) count(e envelope.Envelope) {
	if carriesNames(e.Namespace) {
		n.fetched.Add(int64(len(e.Body)))
	}
}

func (n nameMeter) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign core.SignFunc) (*envelope.Response, ident.Path, error) {
	resp, path, err := n.Network.Do(ctx, purpose, m, b, sign)
	if err != nil {
		return resp, path, err
	}
	for _, r := range resp.Results {
		for _, e := range r.Envelopes {
			n.count(e)
		}
	}
	return resp, path, nil
}

func (n nameMeter) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign core.SignFunc,
	take func(envelope.Envelope) error) error {
	return n.Network.Subscribe(ctx, m, build, sign, func(e envelope.Envelope) error {
		n.count(e)
		return take(e)
	})
}

// checkCostOfNames lets members join one at a time and never return. When the group has each of two sizes, the bytes for each
// member must be the same: those that the nodes store, and those that the admin, an early member and the newest have fetched.
func checkCostOfNames(t *testing.T, form Form, small, large int) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		var names []string
		arrive := func() (*device, *atomic.Int64) {
			cfg, fetched := configure(t, m), new(atomic.Int64)
			cfg.wrap = func(n core.Network) core.Network { return nameMeter{n, fetched} }
			names = append(names, fmt.Sprintf("Maria Magdalena de los Santos y Villanueva %d", len(names)))
			return createWith(t, cfg).rename(t, names[len(names)-1]), fetched
		}
		admin, byAdmin := arrive()
		id := admin.groupOf(t, "club", form).ID
		link, err := admin.MakeLink(patient(t), id, time.Now().Add(member.Day), large, 0)
		ok(t, "link", err)
		early, byEarly := arrive()
		early.join(t, link)

		var costs [][4]int
		for len(names) < large {
			newest, byNewest := arrive()
			newest.join(t, link)
			time.Sleep(20 * time.Second)
			if n := len(names); n == small || n == large {
				for _, d := range []*device{admin, early, newest} {
					d.in(t, id, "all names", showsNames(slices.Clone(names)...))
				}
				stored := 0
				for _, ns := range []envelope.Namespace{envelope.GroupMail, envelope.GroupNotice, envelope.GroupAsk} {
					for _, e := range m.Held(admin.member.MailboxID(id), ns) {
						stored += len(e.Body)
					}
				}
				costs = append(costs, [4]int{stored / n, int(byAdmin.Load()) / n, int(byEarly.Load()) / n, int(byNewest.Load()) / n})
			}
			newest.stop()
		}
		for i, what := range []string{"stored", "fetched by the admin", "fetched by an early member", "fetched by the newest"} {
			first, second := costs[0][i], costs[1][i]
			t.Logf("%s: %d bytes for each of %d members, and %d for each of %d", what, first, small, second, large)
			if first == 0 || second > first*5/4 {
				t.Errorf("%s: got %d bytes for each of %d members, want about the %d for each of %d", what, second, large, first, small)
			}
		}
	})
}

func TestNamesCostTheSameForEachMember(t *testing.T) {
	testenv.Extended(t)
	checkCostOfNames(t, Shared, 8, 24)
}

func TestNamesCostTheSameForEachMemberOfAClub(t *testing.T) {
	testenv.Long(t)
	for _, form := range []Form{Shared, Public} {
		t.Run(string(form), func(t *testing.T) { checkCostOfNames(t, form, 100, 400) })
	}
}

func TestNamesOutlastTheirLists(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all := friends(t, m, 3)
		alice, bob, carol := all[0].rename(t, "Alice"), all[1].rename(t, "Bob"), all[2].rename(t, "Carol")
		id, _ := alice.open(t, "club", 1)
		alice.let(t, id, bob)
		alice.let(t, id, carol)
		time.Sleep(time.Minute)
		carol.rename(t, "Caroline")
		time.Sleep(11 * time.Minute)
		carol.stop()
		arrives := func(admin *device, names ...string) {
			t.Helper()
			link := admin.link(t, id, 1, 0)
			time.Sleep(time.Minute)
			admin.stop()
			d := create(t, m).rename(t, "Dave")
			d.walkIn(t, link)
			d.in(t, id, "all names", showsNames(append(names, "Dave")...))
			ok(t, "leave", d.Leave(patient(t), id))
			d.stop()
		}

		// The lists of a former admin do not count, and those of the next one expire.
		ok(t, "promote", alice.SetRole(patient(t), id, bob.id(), RoleAdmin))
		time.Sleep(time.Minute)
		ok(t, "remove", bob.Remove(patient(t), id, Remove, alice.id()))
		alice.stop()
		arrives(bob, "Bob", "Caroline")

		for range 5 {
			bob = bob.reopen(t)
			time.Sleep(time.Minute)
			bob.stop()
			time.Sleep(80 * member.Day)
		}
		arrives(bob.reopen(t), "Bob", "Caroline")
	})
}

func TestRequestHasTheNameOfItsSender(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, bob := create(t, m).rename(t, "Alice"), create(t, m).rename(t, "@Bob\x1b")
		id := alice.group(t, "club").ID
		link := alice.link(t, id, 1, 0)
		alice.stop()
		bob.join(t, link)
		time.Sleep(time.Minute)
		bob.stop()
		time.Sleep(2 * time.Hour) // the link expires, so the request waits for approval

		alice = alice.reopen(t)
		g := alice.in(t, id, "the request is held", func(g View) bool { return len(g.Pending) == 1 && g.Pending[0].Held })
		if got, want := g.Pending[0].Name, "Bob\uFFFD"; got != want {
			t.Errorf("name: got %q, want %q", got, want)
		}
		time.Sleep(time.Minute)
		if left := m.Held(alice.member.MailboxID(id), envelope.GroupAsk); len(left) > 0 {
			t.Errorf("got %d requests on the nodes, want none", len(left))
		}
	})
}
