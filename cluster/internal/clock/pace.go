package clock

import (
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// PaceSlack is how much further a swarm's clock may advance than this machine has measured.
	PaceSlack = 2 * time.Second
	// believeAfter is how long a jump of the majority's clocks must last to count as elapsed time.
	believeAfter = 24 * time.Hour
)

// Pace keeps a swarm's clock, by which mail expires, from jumping ahead. Once the process has seen that clock
// show the right time, it may advance no faster than the monotonic clock, regardless of the nodes' wall
// clocks and of changes of leader.
type Pace struct {
	mu    sync.Mutex
	clock unixms.Time // the swarm's clock
	at    time.Time   // when it was observed, with a monotonic reading
	sure  bool        // it was right then; if not, the downtime is unknown
	leapt time.Time   // when the wall clocks jumped ahead; zero if they have not
}

// NewPace returns a Pace for a swarm whose clock reads clock.
func NewPace(clock unixms.Time) *Pace { return &Pace{clock: clock, at: time.Now()} }

// Observe records the swarm's clock after a command.
func (p *Pace) Observe(clock, now unixms.Time) {
	if clock.Sub(now).Abs() > PaceSlack {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clock, p.at, p.sure, p.leapt = clock, time.Now(), true, time.Time{}
}

// Limit returns the latest time to which the swarm's clock may advance now. known is true if a majority has
// agreed on the time.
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

// Leap returns how far the wall clocks have run ahead of measured time.
func (p *Pace) Leap(now unixms.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.sure {
		return 0
	}
	return now.Sub(p.clock.Add(time.Since(p.at)))
}
