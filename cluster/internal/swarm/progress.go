package swarm

import (
	"math"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/transport/wire"
)

// rateWindow is about how far back the speed of a fetch is measured.
const rateWindow = 30 * time.Second

// progress estimates the end of a fetch. It is safe for concurrent use.
type progress struct {
	mu           sync.Mutex
	done, total  uint64
	older, newer sample
}

type sample struct {
	at   time.Time
	done uint64
}

// set records the bytes so far. A new total begins a new measurement, so resumed bytes do not count as speed.
func (p *progress) set(done, total uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := sample{time.Now(), done}
	switch {
	case total != p.total:
		p.older, p.newer = now, now
	case now.at.Sub(p.newer.at) > rateWindow:
		p.older, p.newer = p.newer, now
	}
	p.done, p.total = done, total
}

func (p *progress) status() wire.FetchStatus {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := wire.FetchStatus{Bytes: p.done, Total: p.total}
	if p.older.done < p.done && p.done < p.total {
		perByte := time.Since(p.older.at).Seconds() / float64(p.done-p.older.done)
		s.SecondsLeft = uint32(min(math.Ceil(perByte*float64(p.total-p.done)), math.MaxUint32))
	}
	return s
}
