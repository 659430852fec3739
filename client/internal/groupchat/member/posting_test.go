package member

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestDateOfAMessageCountsOnlyAroundARestore(t *testing.T) {
	restored := unixms.Of(time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC))
	before, after := restored.Add(-time.Hour), restored.Add(time.Hour)
	for _, c := range []struct {
		name                   string
		sent, stored, restored unixms.Time
		want                   bool
	}{
		{"stored again", before, after, restored, true},
		{"no restore", before, after, 0, false},
		{"negative date without a restore", -1, after, 0, false},
		{"stored before the restore", before, before, restored, false},
		{"written after the restore", restored, after, restored, false},
		{"backdated long after the restore", before, restored.Add(core.JournalLife), restored, false},
		{"backdated to long before the restore", restored.Add(-core.JournalLife), after, restored, false},
	} {
		if got := spansRestore(c.sent, c.stored, c.restored); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestOnlyASettingThatWasStoredAgainShowsARestore(t *testing.T) {
	admins := groups.Posters{{1}}
	m := &groups.Message{Sender: ident.AccountID{2}, SentAt: 100}
	for _, c := range []struct {
		name    string
		periods []period
		want    unixms.Time
	}{
		{"no setting", nil, 0},
		{"stored once", []period{{After: 50, At: 200, Posters: admins}}, 0},
		{"stored again", []period{{After: 300, At: 200, Posters: admins}}, 300},
		{"lifted, and that stored again", []period{{After: 10, At: 20, Posters: admins}, {After: 300, At: 200}}, 300},
		{"before the message", []period{{After: 300, At: 90, Posters: admins}}, 0},
		{"backdated join", []period{{After: 50, At: 200, Posters: admins}, {After: 300, At: 210, Posters: admins}}, 0},
	} {
		if got := restoreInLog(c.periods, m); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
