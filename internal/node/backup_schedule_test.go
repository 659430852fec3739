package node

import (
	"testing"
	"time"
)

func TestWeekWithoutABackupIsAProblem(t *testing.T) {
	now := time.Unix(2e9, 0)
	daysAgo := func(n int) int64 { return now.Add(time.Duration(-n) * 24 * time.Hour).UnixMilli() }
	private := map[string]uint64{"invite-only": 1}
	for name, c := range map[string]struct {
		s                          Status
		age, problems, suggestions int
	}{
		"new":                {Status{Limits: private}, 6, 0, 1},
		"new and scheduled":  {Status{Limits: private, BackupsDaily: true}, 1, 0, 0},
		"never":              {Status{Limits: private}, 7, 1, 0},
		"recent":             {Status{Limits: private, LastBackup: daysAgo(6)}, 400, 0, 0},
		"old, on a new node": {Status{Limits: private, LastBackup: daysAgo(8)}, 0, 1, 0},
		"off":                {Status{Limits: private, BackupsOff: true}, 400, 0, 0},
		"open":               {Status{}, 400, 0, 0},
	} {
		c.s.remindOfBackups(daysAgo(c.age), now)
		if len(c.s.Problems) != c.problems || len(c.s.Suggestions) != c.suggestions {
			t.Errorf("%s: got %v and %v, want %d problems and %d suggestions", name, c.s.Problems, c.s.Suggestions,
				c.problems, c.suggestions)
		}
	}
}
