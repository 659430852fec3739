package webui

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestBurstOfEventsIsDrawnEverySecondAndAtItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var redraws atomic.Int32
		b := burst{redraw: func() { redraws.Add(1) }}
		immediate := 0
		for range 350 {
			if !b.defers() {
				immediate++
			}
			time.Sleep(7 * time.Millisecond)
		}
		if immediate != burstEvents || redraws.Load() != 2 {
			t.Errorf("during the burst: got %d immediate and %d deferred redraws, want %d and 2", immediate,
				redraws.Load(), burstEvents)
		}
		time.Sleep(burstGap)
		if got := redraws.Load(); got != 3 {
			t.Errorf("after the burst: got %d deferred redraws, want 3", got)
		}
		if b.defers() {
			t.Error("an event after the burst was deferred")
		}
	})
}
