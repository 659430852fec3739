package client_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestMailWaitsForAnUnavailableLog(t *testing.T) {
	testenv.Slow(t)
	amongFriends(t, func(t *testing.T, m mailboxes, n *silentAbout, alice, bob *device) {
		s := &theft{T: t, m: m, alice: alice, bob: bob}
		s.skip(25 * time.Hour)
		n.set.Store(true)
		s.bob.send(t, s.alice.id(), "one")
		time.Sleep(time.Minute)
		s.alice.wantFrom(t, s.bob.id(), []string{"hi"}, []string{"one"})
		n.set.Store(false)
		s.alice.message(t, "one")
		n.set.Store(true)
		s.bob.send(t, s.alice.id(), "two")
		time.Sleep(time.Second)
		s.alice.wantFrom(t, s.bob.id(), []string{"hi", "one", "two"}, nil)
	})
}

// postdating is a node that adds 30 hours to the times of the mail in its first subscription.
type postdating struct {
	client.Network
	used atomic.Bool
}

func (n *postdating) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign client.SignFunc,
	handle func(envelope.Envelope) error) error {
	lies := !n.used.Swap(true)
	return n.Network.Subscribe(ctx, m, build, sign, func(e envelope.Envelope) error {
		if lies && e.Namespace == envelope.Inbox {
			e.StoredAt = e.StoredAt.Add(30 * time.Hour)
		}
		return handle(e)
	})
}

func TestOneNodeCannotMakeMailLate(t *testing.T) {
	for _, how := range []string{"revoke", "lost"} {
		t.Run(how, func(t *testing.T) {
			afterTheft(t, func(s *theft) {
				s.bob.kill(s)
				sent := s.alice.send(s, s.bob.id(), "one")
				_, err := s.alice.Message(client.Ref{Author: s.alice.id(), ID: sent.ID}).Edit(s.Context(), "edited")
				must(s, err)
				s.remove(how)
				s.alice.kill(s)
				time.Sleep(31 * time.Hour)
				s.bob.cfg.SetNetwork(func(client.Network) client.Network { return &postdating{Network: s.m} })
				s.bob = s.bob.reopen(s)
				time.Sleep(5 * time.Minute)
				s.bob.wantFrom(s, s.thief.Keys.Account(), []string{"hello", "edited"}, nil)
			})
		})
	}
}

// The mail is so old that its day key is erased while the log is unavailable.
func TestBacklogOutlastsAnUnavailableLog(t *testing.T) {
	testenv.Slow(t)
	amongFriends(t, func(t *testing.T, m mailboxes, n *silentAbout, alice, bob *device) {
		s := &theft{T: t, m: m, alice: alice, bob: bob}
		s.skip(25 * time.Hour)
		from, to := s.bob.id(), s.alice.id()
		s.alice.kill(t)
		s.bob.send(t, to, "one")
		time.Sleep(time.Minute)
		s.bob.kill(t)
		time.Sleep(72 * time.Hour)
		n.set.Store(true)
		alice = s.alice.reopen(t)
		time.Sleep(2 * time.Minute)
		if kept := alice.Retained(); kept[0].Day+2 < unixms.Of(time.Now()).Day() {
			t.Errorf("got the day keys %v, want those of the backlog erased", kept)
		}
		n.set.Store(false)
		time.Sleep(2 * time.Hour)
		alice.wantFrom(t, from, []string{"hi", "one"}, nil)
	})
}
