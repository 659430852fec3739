package mailstore_test

import (
	"maps"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// One segment has 100 rows, on a disk of 100 MB. That is tight below 30 MB, and keeps 2.5 MB for urgent writes.
func TestCompactionFollowsTheFreeSpace(t *testing.T) {
	for _, c := range []struct {
		name    string
		free    uint64
		deleted byte
		want    int // rows on disk
	}{
		{"a roomy disk tolerates dead rows", 80e6, 50, 100},
		{"a tight disk does not", 29e6, 50, 50},
		{"less space than a segment is enough", 5e6, 90, 10},
		{"the space for urgent writes stays free", 2.51e6, 90, 100},
	} {
		t.Run(c.name, func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				d := disk.New(disk.Config{Dir: t.TempDir(), Segment: 1 << 20,
					FreeBytes: func(string) (free, total uint64, err error) { return c.free, 100e6, nil }})
				d.Measure()
				dir := t.TempDir()
				s, err := mailstore.Open(dir, mailstore.Options{Disk: d})
				must(t, err)
				defer s.Close()
				rows, gone := manyRows(100), make(map[byte][]byte)
				change(t, s, rows)
				for key := range c.deleted {
					gone[key] = nil
				}
				change(t, s, gone)
				time.Sleep(time.Minute)
				if got := filesOf(t, dir).inSegments() / rowSize; got < c.want || got > c.want*105/100 {
					t.Errorf("segments have the size of %d rows, want %d", got, c.want)
				}
				maps.Copy(rows, gone)
				wantRows(t, s, rows)
			})
		})
	}
}
