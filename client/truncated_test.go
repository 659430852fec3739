package client_test

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestRepairOfATruncatedStore wants as much from a store that was cut short as from one whose end is zeros.
func TestRepairOfATruncatedStore(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		for i := range 40 {
			alice.send(t, alice.id(), fmt.Sprint(i, strings.Repeat(" note", 100)))
		}
		must(t, alice.Idle(patient(t)))
		alice.stop()
		whole := written(t, alice.cfg.Dir)
		db := whole["store.db"]
		repair := func(what string, store []byte, without ...string) int {
			t.Helper()
			cfg, files := alice.cfg, maps.Clone(whole)
			cfg.Dir, files["store.db"] = t.TempDir(), store
			for _, name := range without {
				delete(files, name)
			}
			lay(t, cfg.Dir, files)
			r, err := client.Repair(cfg.Dir, "")
			if err != nil || !r.Keys || len(r.Damaged) != 1 || r.Messages < 40 && !r.Lost {
				t.Fatalf("%s: got %+v, %v, want a repair that reports any loss", what, r, err)
			}
			wantKeptIfLost(t, cfg.Dir, r, store)
			if again, err := client.Repair(cfg.Dir, ""); err != nil || len(again.Damaged) > 0 {
				t.Errorf("%s: second repair: got %+v, %v, want no damage", what, again, err)
			}
			return r.Messages
		}
		for _, size := range []int{len(db) - 4096, len(db) - 10_000, 0} {
			zeroed := append(bytes.Clone(db[:size]), make([]byte, len(db)-size)...)
			zeroed[len(db)-1] = ^db[len(db)-1] // the byte may have been zero
			got, want := repair(fmt.Sprint("cut to ", size), db[:size]), repair(fmt.Sprint("zeros from ", size), zeroed)
			if got != want || size >= len(db)-4096 && got < 30 {
				t.Errorf("cut to %d of %d bytes: saved %d messages, and %d with zeros instead", size, len(db), got, want)
			}
		}
		repair("empty, with nothing beside it", []byte{}, "store.db-schema", "store.db-mark")
	})
}

// wantKeptIfLost checks that a repair has kept the damaged store as it was if, and only if, part of it was unreadable.
func wantKeptIfLost(t *testing.T, dir string, r client.Repaired, damaged []byte) {
	t.Helper()
	aside, _ := filepath.Glob(filepath.Join(dir, "damaged-*"))
	if !r.Lost && (len(aside) > 0 || r.Aside != "") {
		t.Errorf("got %q after a repair that lost nothing, want no copy", aside)
	}
	if r.Lost && !bytes.Equal(written(t, r.Aside)["store.db"], damaged) {
		t.Error("the damaged file was not kept as it was")
	}
}
