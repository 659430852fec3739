package clock

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// PaceSlack is by how much a swarm's clock may go on for longer than this machine measured.
	PaceSlack = 2 * time.Second
	// believeAfter is when a leap of the majority's clocks counts as time that has passed.
	believeAfter = 24 * time.Hour
)

// Pace keeps a swarm's clock from running away, by which mail ends: since a process saw it show the time, no
// more can have passed than its monotonic clock measured, whatever the clocks of all nodes say, and however
// often the leader changed.
type Pace struct {
	mu    sync.Mutex
	clock unixms.Time // the swarm's
	at    time.Time   // when it was that, with its monotonic reading
	sure  bool        // and it was the time; otherwise nodes were down for nobody knows how long
	leapt time.Time   // since when more is said to have passed than did; zero: it is not
}

func NewPace(clock unixms.Time) *Pace { return &Pace{clock: clock, at: time.Now()} }

// Observe takes the swarm's clock after a command.
func (p *Pace) Observe(clock, now unixms.Time) {
	if clock.Sub(now).Abs() > PaceSlack {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clock, p.at, p.sure, p.leapt = clock, time.Now(), true, time.Time{}
}

// Limit returns how far the swarm's clock may come now; known says that a majority has agreed about the time.
func (p *Pace) Limit(now unixms.Time, known bool) unixms.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	measured := p.clock.Add(time.Since(p.at) + PaceSlack)
	switch {
	case now <= measured:
		p.leapt = time.Time{}
		return now
	case !p.sure && known:
		return now
	case p.leapt.IsZero():
		p.leapt = time.Now()
	case p.sure && time.Since(p.leapt) > believeAfter:
		return now
	}
	return measured
}

// Leap returns how much more time is said to have passed than did.
func (p *Pace) Leap(now unixms.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.sure {
		return 0
	}
	return now.Sub(p.clock.Add(time.Since(p.at)))
}
