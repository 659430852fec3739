package directory

import (
	"testing"

	"github.com/starling-swarm/starling/internal/unixms"
)

const dayMS = 86_400_000

// clusterOf returns a directory whose only node has a protocol.
func clusterOf(protocol Protocol, p Params) *Directory {
	d := &Directory{Params: p, Nodes: []Node{{State: Alive}}, IssuedAt: 1000 * dayMS}
	d.Nodes[0].Announce(protocol)
	return d
}

// order changes a limit as swarmd does, which knows only the values of all limits.
func order(t *testing.T, d *Directory, name string, value uint64) {
	t.Helper()
	var p Params
	for _, l := range Limits {
		if err := l.Set(&p, l.Of(d.Params)); err != nil {
			t.Fatal(err)
		}
	}
	if err := FindLimit(name).Set(&p, value); err != nil {
		t.Fatal(err)
	}
	d.Params = p.Replacing(d.Params, d.Protocol(), d.IssuedAt)
}

func TestUpgradedClusterGetsTheNewQuotaUnlessItHasItsOwn(t *testing.T) {
	for _, row := range []struct {
		protocol  Protocol
		had, want uint64
	}{{4, 32 << 20, 32 << 20}, {5, 32 << 20, DefaultMailboxBytes}, {5, 8 << 20, 8 << 20}, {5, 1 << 30, 1 << 30}} {
		if got := clusterOf(row.protocol, Params{QuotaBytes: row.had}).MailboxBytes(); got != row.want {
			t.Errorf("%d bytes under protocol %d: got %d, want %d", row.had, row.protocol, got, row.want)
		}
	}
	d := clusterOf(5, Params{QuotaBytes: 32 << 20})
	order(t, d, "mailbox-bytes", 32<<20)
	order(t, d, "stamp-bits", 9)
	if got := d.MailboxBytes(); got != 32<<20 {
		t.Errorf("the former default as a choice: got %d", got)
	}
}

func TestFileDaysFollowsKeepDaysUnlessItWasSet(t *testing.T) {
	d := clusterOf(5, Params{Bounds: Bounds{FileDays: 30}}) // as any limit set of protocol 4 leaves it
	for _, step := range []struct {
		name  string
		value uint64
		want  int
	}{
		{"keep-days", 14, 30}, {"stamp-bits", 9, 30}, {"keep-days", 90, 90}, {"keep-days", 365, 365}, {"keep-days", 14, 30},
		{"keep-days", 90, 90}, {"file-days", 30, 30}, {"stamp-bits", 8, 30}, {"keep-days", 180, 30},
		{"file-days", 7, 7}, {"file-days", 180, 180}, {"keep-days", 60, 60},
	} {
		order(t, d, step.name, step.value)
		if got := d.FileDays(); got != step.want {
			t.Fatalf("after %s=%d: got %d days, want %d", step.name, step.value, got, step.want)
		}
	}
}

func TestLoweringKeepDaysKeepsWhatWasPromised(t *testing.T) {
	d := clusterOf(5, Params{})
	d.Params.SetRestoredAt(77)
	if got := d.KeepDays(); got != 14 {
		t.Errorf("an upgraded cluster keeps %d days, want 14", got)
	}
	order(t, d, "keep-days", 180)
	if got := clusterOf(4, d.Params).KeepDays(); got != 14 {
		t.Errorf("beside an earlier node: %d days, want 14", got)
	}
	order(t, d, "keep-days", 90)
	order(t, d, "keep-days", 20)
	order(t, d, "stamp-bits", 9)
	if before, after := d.AwayDays(1000), d.AwayDays(1001); before != 180 || after != 20 {
		t.Errorf("devices may be away for %d and %d days, want 180 if they left before the change, or 20", before, after)
	}
	for day, want := range map[unixms.Time]int{1000: 210, 1210: 210, 1211: 50} {
		d.IssuedAt = day * dayMS
		if got := d.MemoryDays(); got != want {
			t.Errorf("on day %d: a memory of %d days, want %d", day, got, want)
		}
	}
	if got := d.Params.RestoredAt(); got != 77 {
		t.Errorf("the time of the last restore is %d after a change of limits, want 77", got)
	}
}

func TestKeepDaysThatWasNeverSetIsTheDefault(t *testing.T) {
	for protocol, want := range map[Protocol][2]int{LongKeepProtocol - 1: {14, 30}, LongKeepProtocol: {90, 90}} {
		d := clusterOf(protocol, Params{})
		if got := [2]int{d.KeepDays(), d.FileDays()}; got != want {
			t.Errorf("under protocol %d: got %v days of mail and files, want %v", protocol, got, want)
		}
		order(t, d, "keep-days", 14)
		order(t, d, "stamp-bits", 9)
		if got := clusterOf(LongKeepProtocol, d.Params).KeepDays(); got != 14 {
			t.Errorf("14 days, chosen under protocol %d: got %d", protocol, got)
		}
	}
}
