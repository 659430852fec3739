package groupchat

import (
	"errors"
	"sync"
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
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
		s, _ := d.standing(id)
		s.Status = devicesync.GroupLeft
		if err := d.core.Docs.Set(d.core.NowMS(), devicesync.GroupStanding, string(id[:]), s.Pack()); err != nil {
			return err
		}
		d.Merged(tx, fx, id)
		return tx.Err()
	}))
}
