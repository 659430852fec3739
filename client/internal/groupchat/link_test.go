package groupchat

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestClosedLinkLeadsNowhere(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob := create(t, m)
		g := alice.group(t, "open evening")
		link, err := alice.MakeLink(patient(t), g.ID, time.Now().Add(30*24*time.Hour), 2, 0)
		ok(t, "link", err)
		if len(link.Link) > 100 {
			t.Errorf("the link has %d characters, want 100 at most", len(link.Link))
		}
		shown := alice.in(t, g.ID, "one link", func(g View) bool { return len(g.Links) == 1 })
		if shown.Links[0].Link != link.Link {
			t.Errorf("got link %s, want %s", shown.Links[0].Link, link.Link)
		}
		ok(t, "close", alice.RevokeLink(patient(t), g.ID, link.Serial))
		if n := alice.linkSeeds(g.ID); n != 0 {
			t.Errorf("got %d seeds of links, want none once what they lead to is gone", n)
		}
		if _, err := bob.JoinLink(patient(t), link.Link); !errors.Is(err, fault.NotFound) {
			t.Errorf("join by a closed link: got %v, want not found", err)
		}
		if _, err := bob.View(patient(t), g.ID); !errors.Is(err, fault.NotFound) {
			t.Errorf("the group of a closed link: got %v, want not found", err)
		}
	})
}

func TestJoinIsRefusedUntilTheDepartureIsConfirmed(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		link := alice.link(t, id, 1, 0)
		alice.kill()
		ok(t, "leave", bob.Leave(patient(t), id))
		const want = "this account has left the group, and no admin has confirmed that yet"
		if _, err := bob.JoinLink(patient(t), link.Link); !errors.Is(err, fault.Denied) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	})
}

func TestUsedUpLinkIsCleared(t *testing.T) {
	testenv.Slow(t)
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, id := band(t, m, 2)
		alice, bob := all[0], all[1]
		carol := create(t, m)
		dave := create(t, m)
		link := alice.link(t, id, 1, 0)
		carol.join(t, link)
		carol.in(t, id, "joined", status(Joined))
		alice.until(t, "what the link leads to is gone", func() bool { return alice.linkSeeds(id) == 0 })
		if _, err := dave.JoinLink(patient(t), link.Link); !errors.Is(err, fault.NotFound) {
			t.Errorf("join by a link that is used up: got %v, want not found", err)
		}
		bob.in(t, id, "three are members", members(3))
	})
}

func TestLinkIsGoodForThirtyDaysAtMost(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		g := alice.group(t, "open evening")
		for _, life := range []time.Duration{-time.Second, 30*24*time.Hour + 2*time.Minute} {
			if _, err := alice.MakeLink(patient(t), g.ID, time.Now().Add(life), 1, 0); !errors.Is(err,
				fault.Invalid) {
				t.Errorf("a link for %v: got %v, want invalid", life, err)
			}
		}
		if g, err := alice.View(patient(t), g.ID); err != nil || len(g.Links) != 0 {
			t.Errorf("got %d links, %v, want none", len(g.Links), err)
		}
		// Well formed, but nobody made it.
		link := "starling:group/AQgAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAbvjMcChIA4l7WxosOHMUom5t"
		if _, err := alice.JoinLink(patient(t), link); !errors.Is(err, fault.NotFound) {
			t.Errorf("a link that nobody made: got %v, want not found", err)
		}
	})
}

// losing is a network that loses the answers that a test names.
type losing struct {
	core.Network
	lost atomic.Pointer[func(purpose string, r *envelope.Request) bool]
}

func (n *losing) lose(f func(purpose string, r *envelope.Request) bool) { n.lost.Store(&f) }

func (n *losing) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign core.SignFunc) (*envelope.Response, ident.Path, error) {
	resp, path, err := n.Network.Do(ctx, purpose, m, b, sign)
	if f := n.lost.Load(); err == nil && f != nil {
		if r, err := envelope.DecodeRequest(b); err != nil || (*f)(purpose, r) {
			return nil, path, fault.New(fault.Unavailable, "test", "the answer is lost")
		}
	}
	return resp, path, err
}

// TestInterruptedLinkCanBeClosed kills the device between the commit and what the link leads to, and after
// that was stored.
func TestInterruptedLinkCanBeClosed(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		for _, stored := range []bool{false, true} {
			net := &losing{}
			cfg := configure(t, m)
			cfg.wrap = func(inner core.Network) core.Network { net.Network = inner; return net }
			alice := createWith(t, cfg)
			g := alice.group(t, "open evening")
			dying, die := context.WithCancel(patient(t))
			net.lose(func(purpose string, r *envelope.Request) bool {
				put, ok := r.Ops[0].(envelope.Store)
				if purpose != core.PurposeFetch || !ok || put.Namespace == envelope.Days && stored {
					return false
				}
				alice.profile.SetHook(func(string) error { return errors.New("killed") })
				die()
				return true
			})
			if l, err := alice.MakeLink(dying, g.ID, time.Now().Add(time.Hour), 1, 0); err == nil {
				t.Fatalf("stored %t: got link %+v, want an error", stored, l)
			}
			alice.kill()
			net.lose(func(string, *envelope.Request) bool { return false })
			alice = alice.reopen(t)
			found := alice.in(t, g.ID, "an invitation without a text",
				func(g View) bool { return len(g.Links) == 1 && g.Links[0].Link == "" })
			ok(t, "close", alice.RevokeLink(patient(t), g.ID, found.Links[0].Serial))
			if n := alice.linkSeeds(g.ID); n != 0 {
				t.Errorf("stored %t: got %d seeds of links, want none", stored, n)
			}
		}
	})
}

// linkSeeds returns how many links of a group this device keeps the seeds of.
func (d *device) linkSeeds(id ident.GroupID) (n int) {
	_ = d.core.View(func(tx *store.Tx) error {
		n = len(tx.GroupLinks(id))
		return nil
	})
	return n
}
