package groupchat

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestStoredChangeIsNotDeniedWhenASiblingLeaves(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		var armed atomic.Bool
		stored := make(chan struct{})
		cfg := configure(t, m)
		cfg.pace.CommitHook = func(ctx context.Context, at string) {
			if at == "stored" && armed.Swap(false) {
				close(stored)
				<-ctx.Done()
			}
		}
		alice, bob := createWith(t, cfg), create(t, m)
		id, link := alice.open(t, "club", 5)
		bob.walkIn(t, link)
		alice.in(t, id, "Bob has joined", members(2))
		alice.idle(t)

		armed.Store(true)
		result := make(chan error, 1)
		go func() { result <- alice.Remove(patient(t), id, Remove, bob.id()) }()
		<-stored
		alice.mergeDeparture(t, id)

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
		s, _ := d.membership(id)
		s.Status = devicesync.GroupLeft
		if err := d.core.Docs.Set(d.core.NowMS(), devicesync.GroupStanding, string(id[:]), s.Pack()); err != nil {
			return err
		}
		d.Merged(tx, fx, id)
		return tx.Err()
	}))
}
