package store

import (
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestKeptCommitsFitOneRepair(t *testing.T) {
	for name, c := range map[string]struct{ slots, commits, want int }{
		"1,000 members": {slots: 1024, commits: 14, want: 12},
		"16 members":    {slots: 16, commits: 130, want: envelope.MaxRepairSets},
	} {
		t.Run(name, func(t *testing.T) {
			db, err := Open(filepath.Join(t.TempDir(), "store.db"), testKey)
			must(t, err)
			defer db.Close()
			slots := make([]envelope.Slot, c.slots)
			for i := range slots {
				slots[i].Sealed = make([]byte, 1333)
			}
			must(t, db.Update(func(tx *Tx) error {
				id := ident.GroupID{3}
				for i := range c.commits {
					tx.KeepCommit(id, KeptCommit{Index: uint64(i + 1), Commit: make([]byte, 2048), Slots: slots, Complete: true})
				}
				tx.TrimKeptCommits(id)
				kept := tx.KeptCommits(id, 0)
				if len(kept) == 0 || kept[len(kept)-1].Index != uint64(c.commits) || len(kept) != c.want {
					t.Errorf("got %d commits, want the newest %d", len(kept), c.want)
				}
				return tx.Err()
			}))
		})
	}
}
