package onionrouter

import (
	"testing"
	"time"
)

func TestIntakeRecoversSlowlyFromAFullLine(t *testing.T) {
	var in intake
	now := time.Unix(1e9, 0)
	for i, step := range []struct {
		full        bool
		lasts       time.Duration
		least, most int // of 1,000 circuits a second
	}{
		{false, time.Second, 1000, 1000},
		{true, 10 * time.Second, 9, 11},
		{false, 10 * time.Second, 15, 25},
		{false, 31 * time.Second, 2000, 4000},
		{false, time.Second, 1000, 1000},
	} {
		admitted := 0
		for range step.lasts.Milliseconds() {
			now = now.Add(time.Millisecond)
			if in.allow(step.full, now) {
				admitted++
			}
		}
		if admitted < step.least || admitted > step.most {
			t.Errorf("step %d: admitted %d, want %d to %d", i, admitted, step.least, step.most)
		}
	}
}
