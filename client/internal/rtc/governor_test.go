package rtc

import (
	"testing"
	"time"
)

func TestPauseRepaysTheOverdraftOfAKeyFrame(t *testing.T) {
	const size = 7_000
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	g := governor{rate: minVideoRate, last: now}
	for _, step := range []struct {
		pause time.Duration
		want  bool
	}{{time.Second, true}, {4 * time.Second, true}, {time.Second, false}, {3 * time.Second, true}} {
		now = now.Add(step.pause)
		if got, _ := g.admit(now, size, true, false); got != step.want {
			t.Errorf("key frame after %v: got admitted = %v, want %v", step.pause, got, step.want)
		}
	}
}
