package groupchat

import (
	"bytes"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
)

// TestDeviceThatIsBehindKeepsTheSpareKeysOfOthers: it has not heard of the newest generation.
func TestDeviceThatIsBehindKeepsTheSpareKeysOfOthers(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id := alice.group(t, "walkers").ID
		spare := func() (b []byte) {
			alice.core.View(func(*store.Tx) error {
				b = alice.spareValue(id).keys
				return nil
			})
			return b
		}
		old := spare()
		ok(t, "rekey", alice.Rekey(patient(t), id))
		newest := spare()
		ok(t, "write the old ones again", alice.core.Update(func(*store.Tx, *core.Effects) error {
			return alice.writeSpare(id, 1, old)
		}))
		if len(old) == 0 || bytes.Equal(old, newest) || !bytes.Equal(spare(), newest) {
			t.Errorf("got spare keys %x, want those of the newest generation, %x, and not %x", spare(),
				newest, old)
		}
	})
}

// A device that returns writes the spare keys that it knows, with a later clock than its sibling's.
func TestSpareKeysAreOrderedByGeneration(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id := alice.group(t, "walkers").ID
		value := func() (v spareValue) {
			alice.core.View(func(*store.Tx) error {
				v = alice.spareValue(id)
				return nil
			})
			return v
		}
		old := value()
		ok(t, "rekey", alice.Rekey(patient(t), id))
		newest := value()
		time.Sleep(time.Hour)

		old.revision += 100
		sibling := devicesync.New(ident.DeviceID{7})
		ok(t, "write", sibling.Exceed(devicesync.GroupOrderedSpare, string(id[:]), old.encode()))
		ok(t, "write as a7eee73", sibling.Set(alice.core.NowMS(), devicesync.GroupSpare, string(id[:]), old.keys))
		ok(t, "merge", alice.core.Update(func(*store.Tx, *core.Effects) error {
			_, err := alice.core.Docs.MergeDelta(sibling.Delta(), alice.core.NowMS())
			return err
		}))
		if got := value(); newest.generation <= old.generation || !bytes.Equal(got.keys, newest.keys) {
			t.Errorf("got the keys of generation %d, want those of %d", got.generation, newest.generation)
		}
		alice.loseGroup(id)
		alice = alice.reopen(t)
		alice.in(t, id, "the spare keys work", func(g View) bool { return g.Role == RoleAdmin })
	})
}
