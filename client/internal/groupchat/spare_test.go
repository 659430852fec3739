package groupchat

import (
	"bytes"
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/devicesync"
)

// TestDeviceThatIsBehindKeepsTheSpareKeysOfOthers: it has not heard of the newest generation.
func TestDeviceThatIsBehindKeepsTheSpareKeysOfOthers(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id := alice.group(t, "walkers").ID
		spare := func() (b []byte) {
			alice.core.View(func(*store.Tx) error {
				b, _ = alice.core.Docs.Get(devicesync.GroupSpare, string(id[:]))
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
