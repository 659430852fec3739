package store

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestCheckpointsWaitForAPause: none is made inside of a transaction, and all the same no log grows for ever.
func TestCheckpointsWaitForAPause(t *testing.T) {
	testenv.Extended(t)
	for name, tt := range map[string]struct {
		between time.Duration // transactions
		made    bool
	}{"a pause": {2 * pause, true}, "no pause, and a log that is short enough": {pause / 2, false}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := fresh(t)
				write := func(pages int) {
					must(t, db.UpdateLazy(func(tx *Tx) error {
						tx.AddMessage(newMessage(1, strings.Repeat("x", pages*pageSize/2)))
						return tx.Err()
					}))
				}
				size := func() int64 {
					info, err := os.Stat(db.path)
					must(t, err)
					return info.Size()
				}
				write(logEnough)
				before := size()
				for range 3 {
					time.Sleep(tt.between)
					synctest.Wait()
					write(1)
				}
				if made := size() > before; made != tt.made {
					t.Errorf("a checkpoint was made: got %v, want %v", made, tt.made)
				}
				write(maxLog)
				write(1)
				for range 3 {
					time.Sleep(pause / 2)
					synctest.Wait()
					write(1)
				}
				if size() < maxLog*pageSize {
					t.Error("a long log still waits for a pause")
				}
			})
		})
	}
}
