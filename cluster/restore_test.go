package cluster

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
)

// An operator may restore one backup, and then find that another was the right one.
func TestLaterRestoreOutranksAnEarlierOneOfAnyBackup(t *testing.T) {
	first := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	lastYear := restoredSet(0, first.AddDate(0, -2, 0))
	for _, backups := range [][2]uint32{{0, 0}, {0, 703}, {703, 0}, {lastYear, 0}, {0, lastYear}} {
		recovered := restoredSet(backups[0], first) + directory.AdminSets
		if got := restoredSet(backups[1], first.Add(2*time.Minute)); got <= recovered {
			t.Errorf("backups with sets %v: got set %d after %d", backups, got, recovered)
		}
	}
	justRestored := restoredSet(0, first) + directory.AdminSets
	for later := time.Minute; later < time.Hour; later += time.Minute {
		wrong := restoredSet(justRestored, first.Add(later))
		if right := restoredSet(0, first.Add(later)); right < wrong || wrong+directory.AdminSets <= justRestored {
			t.Errorf("%v after a restore with set %d: got %d for its backup, and %d for an older one", later, justRestored, wrong, right)
		}
	}
	if got := restoredSet(lastYear, time.Unix(0, 0)); got <= lastYear {
		t.Errorf("with a wrong clock: got set %d after %d", got, lastYear)
	}
}
