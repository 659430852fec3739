package client_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
)

// slowLookups delays the reads of other accounts' logs.
type slowLookups struct {
	client.Network
	delay atomic.Int64
}

func (n *slowLookups) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	if purpose == client.PurposeFetch {
		if err := retry.Sleep(ctx, time.Duration(n.delay.Load())); err != nil {
			return nil, ident.Path{}, err
		}
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

// slowDownLookups restarts Bob's device with a delay in each of its later lookups.
func (s *theft) slowDownLookups(delay time.Duration) {
	n := &slowLookups{Network: s.m}
	s.bob.cfg.SetNetwork(func(client.Network) client.Network { return n })
	s.bob = s.bob.reopen(s)
	time.Sleep(time.Minute)
	n.delay.Store(int64(delay))
}

// Alice's first message has too many new certificates to carry them. Her other device has yet to learn of those.
func TestMailStaysBehindHeldMailOfItsSender(t *testing.T) {
	for name, offline := range map[string]bool{"in one batch": true, "during the lookup": false} {
		t.Run(name, func(t *testing.T) {
			afterTheft(t, func(s *theft) {
				s.slowDownLookups(time.Second)
				if offline {
					s.bob.stop()
				}
				for range account.MaxLinks + 1 {
					addCertificate(s.T, s.alice)
				}
				must(s, s.alice.stored(s.T, s.bob, "first"))
				time.Sleep(100 * time.Millisecond)
				must(s, s.thief.Send(s.Context(), s.bob.id(), hostile.Text("second")))
				if offline {
					s.bob = s.bob.reopen(s)
				}
				for _, want := range []string{"first", "second"} {
					e := s.bob.next(s, want, func(e client.Event) bool { return e.Kind == client.EventMessage })
					if e.Message.Text != want {
						s.Fatalf("got %q, want %q", e.Message.Text, want)
					}
				}
			})
		})
	}
}

func TestForgedMailDelaysItsOwnersOnlyForOneLookup(t *testing.T) {
	afterTheft(t, func(s *theft) {
		s.slowDownLookups(time.Hour)
		for range account.MaxLinks + 1 {
			must(s, s.thief.Rotate())
		}
		for _, step := range []struct {
			text string
			wait time.Duration
		}{{"during the lookup", people.VerifyTimeout + time.Second}, {"after it", time.Second}} {
			must(s, s.thief.Send(s.Context(), s.bob.id(), hostile.Text("forged")))
			time.Sleep(100 * time.Millisecond)
			began := time.Now()
			s.alice.send(s, s.bob.id(), step.text)
			s.bob.message(s, step.text)
			if got := time.Since(began); got > step.wait {
				s.Errorf("%s: got a delay of %v, want at most %v", step.text, got, step.wait)
			}
		}
	})
}
