package disk

import (
	"sync"
	"time"
)

// slowWrite is a latency above that of any healthy disk.
const slowWrite = 80 * time.Millisecond

// latency tracks how long writes take.
type latency struct {
	mu      sync.Mutex
	average time.Duration // moving average over about eight writes
	since   time.Time     // when the average reached slowWrite; zero: it is below
	last    time.Time
}

func (p *latency) record(began, ended time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.average += (ended.Sub(began) - p.average) / 8
	switch {
	case p.average < slowWrite:
		p.since = time.Time{}
	case p.since.IsZero():
		p.since = ended
	}
	p.last = ended
}

// Slow returns the write latency if it has been too high for Config.SlowFor. It returns 0 for a fast or idle
// disk.
func (d *Disk) Slow() time.Duration {
	if d == nil {
		return 0
	}
	p := &d.pace
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.since.IsZero() || p.last.Sub(p.since) < d.cfg.SlowFor || time.Since(p.last) > d.cfg.SlowFor {
		return 0
	}
	return p.average
}
