package consensus

import (
	"testing"
	"time"
)

func TestCommandsWaitOnlyWhereOthersAreLikely(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		before         int           // commands of the last entry
		took, ago      time.Duration // that entry
		flights        int
		commands, size int
		waited, want   time.Duration
	}{
		"alone":                    {before: 1, took: ms, commands: 1},
		"one of two":               {before: 2, took: ms, commands: 1},
		"the first of a crowd":     {before: 8, took: ms, commands: 1, want: 6 * ms},
		"on a slow disk":           {before: 8, took: time.Second, commands: 1, want: maxDelay},
		"the crowd is there":       {before: 8, took: ms, commands: 8},
		"the crowd was long ago":   {before: 8, took: ms, ago: time.Second, commands: 1},
		"behind an entry":          {flights: 1, commands: 1, waited: ms, want: maxBehind - ms},
		"behind one for too long":  {flights: 1, commands: 1, waited: time.Second},
		"chunks of a file":         {flights: 1, commands: 2, size: enoughBytes / 2},
		"all that an entry can be": {flights: 1, commands: MaxCommands},
	} {
		now, b := time.Unix(100, 0), batching{inFlight: c.flights + 1}
		b.entryDone(c.before, now.Add(-c.ago-c.took), now.Add(-c.ago))
		for range c.commands {
			b.queue, b.queued = append(b.queue, &proposal{since: now.Add(-c.waited)}), b.queued+c.size
		}
		if got := b.delay(now); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestLargeStateWaitsForAsMuchLog(t *testing.T) {
	log, _ := openTestLog(t, nil)
	g := &Group{log: log, snaps: &snapshotStore{latest: summary{Sum: Sum{Size: 15_000}}}, snapshotDue: make(chan struct{}, 1)}
	for i := range 2 {
		if err := log.StoreLog(logEntry(uint64(i+1), 10_000)); err != nil {
			t.Fatal(err)
		}
		g.onLogGrowth()
		if len(g.snapshotDue) != i {
			t.Errorf("after %d entries: got %d snapshots asked for, want %d", i+1, len(g.snapshotDue), i)
		}
	}
}
