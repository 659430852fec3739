package groupchat

import (
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/ident"
)

// The marker exists only between a refused join and the rejoin, so no recorded profile has one.
func TestFrozenFoundJoin(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		all, _ := band(t, m, 2)
		d := all[0]
		g := &group{Group: store.Group{ID: ident.GroupID{3, 1}, Status: string(Returning)}}
		ok(t, "update", d.core.Update(func(tx *store.Tx, _ *core.Effects) error {
			tx.SetGroupTask(store.GroupTask{Group: g.ID, Kind: "found", Due: store.Held,
				Note: []byte{0, 0, 0, 0, 0, 0, 1, 2}})
			if got := d.unrecordedJoin(tx, g); got != 258 {
				t.Errorf("got commit %d, want 258", got)
			}
			return tx.Err()
		}))
	})
}
