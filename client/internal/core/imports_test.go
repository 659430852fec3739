package core

import (
	"math"
	"path/filepath"
	"testing"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/private"
)

func TestImportEndsItsTransactionOnlyForOtherWork(t *testing.T) {
	db, err := store.Open(filepath.Join(t.TempDir(), "store.db"), private.KeyOf([private.Size]byte{1}))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	c := &Core{Tunables: &DefaultTunables}
	nothing := func(int) error { return nil }
	viewed := make(chan error, 1)
	err = c.inTurn(db.Update, func(tx *store.Tx) error {
		if done, err := c.StepsUntilAwaited(tx, 1000, nothing); done != 1000 || err != nil {
			t.Errorf("alone: got %d steps, %v, want all 1000", done, err)
		}
		go func() { viewed <- c.inTurn(db.View, func(*store.Tx) error { return nil }) }()
		_, err := c.StepsUntilAwaited(tx, math.MaxInt, nothing) // returns only because the view waits
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := <-viewed; err != nil {
		t.Fatal(err)
	}
}
