package groupchat

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// refusing is a network whose nodes refuse what a test names.
type refusing struct {
	core.Network
	judge atomic.Pointer[func(*envelope.Request) error]
}

func (n *refusing) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign core.SignFunc) (*envelope.Response, ident.Path, error) {
	if f := n.judge.Load(); f != nil {
		r, err := envelope.DecodeRequest(b)
		if err == nil {
			err = (*f)(r)
		}
		if err != nil {
			return nil, ident.Path{}, err
		}
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

func (n *refusing) refuse(f func(*envelope.Request) error) { n.judge.Store(&f) }

// refused makes a device whose nodes refuse what a test names.
func refused(t *testing.T, m *clustertest.Mailboxes) (*device, *refusing) {
	t.Helper()
	net := new(refusing)
	cfg := configure(t, m)
	cfg.wrap = func(inner core.Network) core.Network { net.Network = inner; return net }
	d := createWith(t, cfg)
	return d, net
}

// delegates answers err to requests that give somebody a capability, as an invitation does.
func delegates(err error) func(*envelope.Request) error {
	return func(r *envelope.Request) error {
		for _, op := range r.Ops {
			if _, ok := op.(envelope.Delegate); ok {
				return err
			}
		}
		return nil
	}
}

func limited(d time.Duration) error {
	err := fault.New(fault.Limited, "test", "not now")
	err.RetryAfter = d
	return err
}

func TestRefusedChangeKeepsNoRemovalFromComingAbout(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, net := refused(t, m)
		bob := create(t, m)
		dave := create(t, m)
		approve(t, alice, bob)
		id := alice.group(t, "walkers").ID
		alice.let(t, id, bob)
		net.refuse(delegates(fault.New(fault.Invalid, "test", "no node takes this")))
		added := make(chan error, 1)
		go func() { added <- alice.Add(patient(t), id, 0, dave.id()) }()
		alice.in(t, id, "the addition is refused", func(g View) bool {
			return len(g.Pending) == 1 &&
				g.Pending[0].Cause != ""
		})
		ok(t, "remove", alice.Remove(patient(t), id, Remove, bob.id()))
		if err := <-added; !errors.Is(err, fault.Invalid) {
			t.Errorf("the addition that no node takes: got %v, want invalid", err)
		}
		alice.in(t, id, "nothing waits", func(g View) bool {
			return len(g.Pending) == 0 &&
				len(inside(g)) == 1
		})
	})
}

func TestBanOvertakesAnAdditionThatStandsAside(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, net := refused(t, m)
		bob := create(t, m)
		id := alice.group(t, "walkers").ID
		net.refuse(delegates(limited(time.Hour)))
		added := make(chan error, 1)
		go func() { added <- alice.Add(patient(t), id, 0, bob.id()) }()
		alice.in(t, id, "the addition is refused", func(g View) bool {
			return len(g.Pending) == 1 &&
				g.Pending[0].Cause != ""
		})
		ok(t, "ban", alice.Remove(patient(t), id, Ban, bob.id()))
		if err := <-added; !errors.Is(err, fault.Denied) {
			t.Errorf("the addition of who was banned since: got %v, want denied", err)
		}
		got := alice.in(t, id, "nothing waits", func(g View) bool { return len(g.Pending) == 0 })
		if len(got.Members) != 1 || !slices.Contains(got.Banned, bob.id()) {
			t.Errorf("got %+v, want Bob banned and not invited", got)
		}
	})
}

func TestReturnStaysInOrderWhenItsRemovalStandsAside(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, net := refused(t, m)
		bob := create(t, m)
		approve(t, alice, bob)
		id := alice.group(t, "walkers").ID
		alice.let(t, id, bob)
		joined := func(g View) (n uint64) {
			for _, m := range g.Members {
				if m.Account == bob.id() {
					n = m.Joined
				}
			}
			return n
		}
		was := joined(alice.in(t, id, "Bob is in", isMember(bob.id())))
		var times atomic.Int32
		net.refuse(func(r *envelope.Request) error {
			for _, op := range r.Ops {
				put, _ := op.(envelope.Store)
				c, err := envelope.DecodeCommit(put.Body)
				if err == nil && c.Kind == envelope.CommitRemove && times.Add(1) == 1 {
					return limited(100 * time.Millisecond)
				}
			}
			return nil
		})
		ok(t, "return", alice.wantReturn(id, bob.id()))
		alice.in(t, id, "Bob is in again", func(g View) bool { return joined(g) > was })
	})
}
