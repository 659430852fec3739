package groupchat

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestStoredChangeIsNotDeniedWhenASiblingLeaves(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice, net := refused(t, m)
		bob := create(t, m)
		id, link := alice.open(t, "club", 5)
		bob.walkIn(t, link)
		alice.in(t, id, "Bob has joined", members(2))
		alice.idle(t)

		// The departure arrives while the commit is in flight, before the subscription can deliver the commit.
		sent, merged := make(chan struct{}), make(chan struct{})
		pause := sync.OnceFunc(func() {
			close(sent)
			<-merged
		})
		net.refuse(func(r *envelope.Request) error {
			for _, op := range r.Ops {
				if put, ok := op.(envelope.Store); ok && put.Namespace == envelope.GroupLog {
					pause()
				}
			}
			return nil
		})
		result := make(chan error, 1)
		go func() { result <- alice.Remove(patient(t), id, Remove, bob.id()) }()
		<-sent
		alice.mergeDeparture(t, id)
		close(merged)

		if err := <-result; !errors.Is(err, fault.Unavailable) {
			t.Errorf("got %v, want an unknown outcome", err)
		}
		bob.in(t, id, "removed", status(Removed))
	})
}

// mergeDeparture applies the groups document of a sibling that has left the group.
func (d *device) mergeDeparture(t *testing.T, id ident.GroupID) {
	t.Helper()
	ok(t, "merge", d.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		s, _ := d.standing(tx, id)
		s.Status = devicesync.GroupLeft
		if err := d.core.Docs(tx).Set(d.core.NowMS(), devicesync.GroupStanding, string(id[:]), s.Pack()); err != nil {
			return err
		}
		d.Merged(tx, fx, id)
		return tx.Err()
	}))
}

// The answer to the departure is lost, so the device first hears of the removal that confirms it.
func TestRemovalThatOvertakesADepartureCompletesIt(t *testing.T) {
	for _, source := range []string{"log", "sibling"} {
		t.Run(source, func(t *testing.T) {
			play(t, func(t *testing.T, m *clustertest.Mailboxes) {
				net := &losing{}
				cfg := configure(t, m)
				cfg.wrap = func(inner core.Network) core.Network { net.Network = inner; return net }
				alice, bob := create(t, m), createWith(t, cfg)
				id, link := alice.open(t, "open evening", 5)
				bob.walkIn(t, link)
				if source == "sibling" {
					alice.stop()
				}
				net.lose(func(_ string, r *envelope.Request) bool {
					put, ok := r.Ops[0].(envelope.Store)
					return ok && put.Namespace == envelope.GroupLeaves
				})
				left := make(chan error, 1)
				go func() { left <- bob.Leave(patient(t), id) }()
				time.Sleep(time.Minute)
				if source == "sibling" {
					ok(t, "merge the sibling's term", bob.core.Update(func(tx *store.Tx, fx *core.Effects) error {
						g, err := bob.member.Get(tx, id)
						if err != nil {
							return err
						}
						g.EndTerm(membership.TermRemoved)
						return bob.member.Settle(tx, fx, g)
					}))
				}
				ok(t, "leave", <-left)
				bob.in(t, id, "it has left", status(Left))
				if told := bob.told(t, id, bob.id()); told[conv.NoticeLeft] != 1 || told[conv.NoticeRemoved] != 0 {
					t.Errorf("got the notices %v, want one departure and no removal", told)
				}
			})
		})
	}
}

func TestDisbandThatOvertakesADepartureCompletesIt(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		bob, net := refused(t, m)
		id, link := alice.open(t, "open evening", 5)
		bob.walkIn(t, link)
		net.refuse(func(r *envelope.Request) error {
			if put, ok := r.Ops[0].(envelope.Store); ok && put.Namespace == envelope.GroupLeaves {
				return fault.New(fault.Unavailable, "test", "the request is lost")
			}
			return nil
		})
		left := make(chan error, 1)
		go func() { left <- bob.Leave(patient(t), id) }()
		time.Sleep(time.Minute)
		ok(t, "disband", alice.Disband(patient(t), id))
		ok(t, "leave", <-left)
		bob.in(t, id, "the group has ended", status(Disbanded))
	})
}
