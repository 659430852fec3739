package store

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestTasksOfOneKindAreFoundWithoutReadingOthers(t *testing.T) {
	db, group := fresh(t), ident.GroupID{3, 100}
	must(t, db.Update(func(tx *Tx) error {
		for i := range 200 {
			tx.SetGroupTask(GroupTask{Group: ident.GroupID{3, byte(i)}, Kind: fmt.Sprint("claims", i), Note: []byte{}})
		}
		tx.SetGroupTask(GroupTask{Group: group, Kind: "claim/a", Due: 2, Note: []byte{}})
		tx.SetGroupTask(GroupTask{Group: group, Kind: "claim/b", Due: 1, Note: []byte{}})
		tx.SetGroupTask(GroupTask{Group: ident.GroupID{3, 1}, Kind: "claim/c", Note: []byte{}})
		var got []string
		for _, task := range tx.TasksOfGroup(group, "claim/") {
			got = append(got, task.Kind)
		}
		if want := []string{"claim/b", "claim/a"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		return nil
	}))
	for sql, s := range db.stmts {
		if steps := s.Status(sqlite3.STMTSTATUS_FULLSCAN_STEP, false); steps > 100 {
			t.Errorf("got %d steps of a scan in %q, want none of the tasks", steps, sql)
		}
	}
}
