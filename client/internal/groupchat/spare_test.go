package groupchat

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

// TestDeviceThatIsBehindKeepsTheSpareKeysOfOthers: it has not heard of the newest generation.
func TestDeviceThatIsBehindKeepsTheSpareKeysOfOthers(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id := alice.group(t, "walkers").ID
		old, behind := alice.spareKeys(id), alice.state(t, id)
		ok(t, "rekey", alice.Rekey(patient(t), id))
		newest := alice.spareKeys(id)
		ok(t, "write the old ones again", alice.core.Update(func(tx *store.Tx, _ *core.Effects) error {
			return alice.member.WriteGroup(tx, &member.Group{Group: store.Group{ID: id}, State: behind})
		}))
		alice.wantSpareKeys(t, id, old, newest)
	})
}

// A device that returns writes the spare keys that it knows, with a later clock than its sibling's.
func TestSpareKeysAreOrderedByGeneration(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id := alice.group(t, "walkers").ID
		old := alice.spareKeys(id)
		var value []byte // epoch u32, generation u32, revision u32, keys
		alice.core.View(func(tx *store.Tx) error {
			value, _ = alice.core.Docs(tx).Get(devicesync.GroupOrderedSpare, string(id[:]))
			value = bytes.Clone(value)
			return nil
		})
		ok(t, "rekey", alice.Rekey(patient(t), id))
		newest := alice.spareKeys(id)
		time.Sleep(time.Hour)

		value[11] += 100
		sibling := devicesync.New(ident.DeviceID{7})
		ok(t, "write", sibling.Exceed(devicesync.GroupOrderedSpare, string(id[:]), value))
		ok(t, "write as release 0.4", sibling.Set(alice.core.NowMS(), devicesync.GroupSpare, string(id[:]), value[12:]))
		ok(t, "merge", alice.core.Update(func(tx *store.Tx, _ *core.Effects) error {
			_, err := alice.core.Docs(tx).MergeDelta(sibling.Delta(), alice.core.NowMS())
			return err
		}))
		alice.wantSpareKeys(t, id, old, newest)
		alice.loseGroup(id)
		alice = alice.reopen(t)
		alice.in(t, id, "the spare keys work", func(g View) bool { return g.Role == RoleAdmin })
	})
}

func (d *device) spareKeys(id ident.GroupID) (all []*groups.Spare) {
	d.core.View(func(tx *store.Tx) error {
		all = d.member.Spares(tx, id)
		return nil
	})
	return all
}

// wantSpareKeys checks that a device has the spare keys newest, which follow old.
func (d *device) wantSpareKeys(t *testing.T, id ident.GroupID, old, newest []*groups.Spare) {
	t.Helper()
	if len(old) == 0 || len(newest) == 0 || newest[0].Generation() <= old[0].Generation() {
		t.Fatal("the new generation has no spare keys of its own")
	}
	same := func(a, b *groups.Spare) bool {
		return a.Generation() == b.Generation() && a.ReadKey().Equal(b.ReadKey())
	}
	if !slices.EqualFunc(d.spareKeys(id), newest, same) {
		t.Errorf("got other spare keys than those of generation %d", newest[0].Generation())
	}
}
