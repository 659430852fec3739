package mailstore_test

import (
	"encoding/binary"
	"maps"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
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
		{"less space than a segment is enough", 7e6, 90, 10},
		{"the snapshot must fit after the copy", 5e6, 90, 100},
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

// Steady mail on a tight disk: two rows a second, of which one is deleted five minutes later.
func TestTightDiskDoesNotFlushEverySecond(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		flushes := 0
		d := disk.New(disk.Config{Dir: t.TempDir(), Segment: 1 << 20, OnWrite: func(string, time.Duration) { flushes++ },
			FreeBytes: func(string) (free, total uint64, err error) { return 39e6, 200e6, nil }})
		d.Measure()
		s, err := mailstore.Open(t.TempDir(), mailstore.Options{Disk: d})
		must(t, err)
		defer s.Close()
		key := func(i int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(i)) }
		_, before := testenv.Transferred(t)
		const rows = 3600
		for i := range rows {
			must(t, s.Edit(func(tx statemachine.Tx) {
				tx.Put(statemachine.TableMail, key(i), rowOf(1, time.Hour))
				if i >= 600 && i%2 == 0 {
					tx.Delete(statemachine.TableMail, key(i-600))
				}
			}))
			if i%600 == 599 { // as for a snapshot
				must(t, s.Flush())
			}
			time.Sleep(499 * time.Millisecond)
		}
		must(t, s.Flush())
		_, after := testenv.Transferred(t)
		if perByte := float64(after-before) / rows / rowSize; flushes > 20 || perByte > 3 {
			t.Errorf("got %d flushes and %.1f bytes written per byte, want at most 20 and 3", flushes, perByte)
		}
	})
}

// The rows of a segment belong to different mailboxes, so each has its own page of the index.
func TestCompactionAllowsForThePagesOfTheIndex(t *testing.T) {
	testenv.Bubble(t, func(t *testing.T) {
		dir, size := t.TempDir(), int64(1<<40)
		d := disk.New(disk.Config{Dir: t.TempDir(), Segment: 1 << 20, FreeBytes: func(string) (free, total uint64, err error) {
			return uint64(max(size-testenv.DiskUsage(dir), 0)), 100e6, nil
		}})
		d.Measure()
		s, err := mailstore.Open(dir, mailstore.Options{Disk: d})
		must(t, err)
		defer s.Close()
		key := func(box, n int) []byte { return append(binary.BigEndian.AppendUint32(nil, uint32(box)), byte(n)) }
		const boxes = 2000
		for box := range boxes {
			must(t, s.Edit(func(tx statemachine.Tx) {
				for n := range 18 {
					tx.Put(statemachine.TableMail, key(box, n), rowOf(1, time.Hour)[:200])
				}
				tx.Put(statemachine.TableMail, key(box, 100), rowOf(1, time.Hour))
			}))
		}
		must(t, s.Edit(func(tx statemachine.Tx) {
			for box := range boxes {
				tx.Put(statemachine.TableMail, key(boxes+box, 0), rowOf(1, time.Hour))
			}
		}))
		must(t, s.Flush())
		must(t, s.Edit(func(tx statemachine.Tx) {
			for box := range boxes {
				tx.Delete(statemachine.TableMail, key(boxes+box, 0))
			}
		}))
		must(t, s.Flush())
		before := testenv.DiskUsage(dir)
		const free = 8.5e6
		size = before + free
		d.Measure()
		s.Compact()
		time.Sleep(time.Minute)
		grown := testenv.DiskUsage(dir) - before
		if grown > free-2.5e6 {
			t.Errorf("compaction took %d bytes of %d, of which 2.5 MB are for urgent writes", grown, int(free))
		}
	})
}
