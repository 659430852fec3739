package clock

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/unixms"
)

// What a machine measured itself is the limit, however often the leader changes, until the clocks have said
// something else for a day.
func TestPaceOfASwarmsClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := func(ahead time.Duration) unixms.Time { return unixms.Of(time.Now().Add(ahead)) }
		clock := now(-time.Hour)
		p := NewPace(clock)
		if got := p.Limit(now(0), false); got != clock.Add(PaceSlack) {
			t.Errorf("after downtime, with no majority: got %d, want %d", got, clock.Add(PaceSlack))
		}
		if got := p.Limit(now(0), true); got != now(0) {
			t.Errorf("after downtime: got %d, want the time, %d", got, now(0))
		}
		p.Observe(now(0), now(0))
		for range 1000 { // commands, of as many leaders
			time.Sleep(time.Second)
			clock = p.Limit(now(2*time.Hour), true)
			p.Observe(clock, now(2*time.Hour))
		}
		if ahead := clock.Sub(now(0)); ahead > PaceSlack {
			t.Errorf("with clocks two hours ahead: got %s ahead, want at most %s", ahead, PaceSlack)
		}
		if got := p.Limit(now(0), true); got != now(0) {
			t.Errorf("with clocks right again: got %d, want %d", got, now(0))
		}
		p.Limit(now(2*time.Hour), true)
		time.Sleep(believeAfter + time.Second)
		if got := p.Limit(now(2*time.Hour), true); got != now(2*time.Hour) {
			t.Errorf("a day later: got %d, want what all clocks say, %d", got, now(2*time.Hour))
		}
	})
}
