package store

import (
	"testing"

	"github.com/ncruces/go-sqlite3"
)

func TestSyncsReachTheDriveOnMacOS(t *testing.T) {
	on := false
	must(t, fresh(t).View(func(tx *Tx) error {
		tx.Query("PRAGMA fullfsync", nil, func(s *sqlite3.Stmt) bool {
			on = s.ColumnBool(0)
			return false
		})
		return tx.Err()
	}))
	if !on {
		t.Error("PRAGMA fullfsync is off")
	}
}
