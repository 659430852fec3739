package main

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// Go lets a heap grow to twice what is in use before it collects. A node that uses little may do so. One that
// uses more keeps to this much garbage, in bytes, but to no less than a quarter of what it uses: collecting
// takes processor time.
const garbage = 32 << 20

// gcPercent returns how much garbage may gather, in percent of the bytes in use.
func gcPercent(used uint64) int { return int(min(max(garbage*100/max(used, 1), 25), 100)) }

// tuneGC applies gcPercent until ctx ends, unless GOGC is set.
func tuneGC(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for percent := 100; ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		metrics.Read(live)
		// Each change stops the process for a moment.
		if want := gcPercent(live[0].Value.Uint64()); max(want, percent)-min(want, percent) >= 10 {
			debug.SetGCPercent(want)
			percent = want
		}
	}
}
