package year

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// upkeepTime is how long nodes run alone each morning: enough to expire mail and to decide on a snapshot.
const upkeepTime = 16 * time.Minute

// dayCost is the cost of an active day, in bytes.
type dayCost struct {
	day     int
	disk    int64 // of all nodes, after their upkeep, without the history backup
	upkeep  int64 // written by the nodes while no device is online
	written int64 // by nodes and devices during the visits
}

type costs []dayCost

// measureDay lets the nodes do their upkeep. The function that it returns ends the day.
func (c *costs) measureDay(y *year) (end func()) {
	_, began := testenv.Transferred(y.t)
	time.Sleep(upkeepTime)
	_, alone := testenv.Transferred(y.t)
	today := dayCost{day: y.today(), disk: testenv.DiskUsage(y.world.Dir()) - y.backupCopies(), upkeep: alone - began}
	return func() {
		_, ended := testenv.Transferred(y.t)
		today.written = ended - alone
		*c = append(*c, today)
	}
}

// backupCopies returns the bytes of all replicas of the history backups, which grow with all that was ever sent.
func (y *year) backupCopies() (bytes int64) {
	for _, p := range y.people {
		bytes += p.backupBytes * int64(y.nodes)
	}
	return bytes
}

// mean returns the mean of a figure over the active days of a span.
func (c costs) mean(s span, figure func(dayCost) int64) int64 {
	var sum, days int64
	for _, d := range c {
		if s.first <= d.day && d.day < s.end {
			sum, days = sum+figure(d), days+1
		}
	}
	return sum / days
}

// mustLevelOff compares the end of the year with the months after the first mail has expired. A figure that grows
// with all that was ever sent would nearly double between them.
func (c costs) mustLevelOff(t *testing.T) {
	early, late := span{120, 240}, span{275, yearDays}
	for name, figure := range map[string]func(dayCost) int64{
		"disk use above the first day's": func(d dayCost) int64 { return d.disk - c[0].disk },
		"nodes' writes for upkeep":       func(d dayCost) int64 { return d.upkeep },
		"all writes during visits":       func(d dayCost) int64 { return d.written },
	} {
		before, after := c.mean(early, figure), c.mean(late, figure)
		t.Logf("%s: %d kB, then %d kB", name, before/1000, after/1000)
		if after > before*3/2 {
			t.Errorf("%s: got %d kB late in the year, want it to level off at %d", name, after/1000, before/1000)
		}
	}
}
