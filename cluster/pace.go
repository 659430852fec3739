package cluster

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// paceSlack is by how much a swarm's clock may go on for longer than this machine measured.
	paceSlack = 2 * time.Second
	// believeAfter is when a leap of the majority's clocks counts as time that has passed.
	believeAfter = 24 * time.Hour
)

// pace keeps a swarm's clock from running away, by which mail ends: since a process saw it show the time, no
// more can have passed than its monotonic clock measured, whatever the clocks of all nodes say, and however
// often the leader changed.
type pace struct {
	mu    sync.Mutex
	clock unixms.Time // the swarm's
	at    time.Time   // when it was that, with its monotonic reading
	sure  bool        // and it was the time; otherwise nodes were down for nobody knows how long
	leapt time.Time   // since when more is said to have passed than did; zero: it is not
}

func newPace(clock unixms.Time) *pace { return &pace{clock: clock, at: time.Now()} }

// observe takes the swarm's clock after a command.
func (p *pace) observe(clock, now unixms.Time) {
	if clock.Sub(now).Abs() > paceSlack {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clock, p.at, p.sure, p.leapt = clock, time.Now(), true, time.Time{}
}

// limit returns how far the swarm's clock may come now; known says that a majority has agreed about the time.
func (p *pace) limit(now unixms.Time, known bool) unixms.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	measured := p.clock.Add(time.Since(p.at) + paceSlack)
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

// leap returns how much more time is said to have passed than did.
func (p *pace) leap(now unixms.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.sure {
		return 0
	}
	return now.Sub(p.clock.Add(time.Since(p.at)))
}
