package mailstore

import (
	"math/rand/v2"
	"sync"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// pending is what was applied and is not known to be in the file. Entries change fresh, while a goroutine
// writes leaving to the file: nobody waits for the disk but who is far ahead of it.
type pending struct {
	disk *disk.Disk

	mu      sync.RWMutex // ApplyBatch holds it alone, readers share it
	fresh   *memtable
	dueAt   float64       // the part of the store's share of the budget at which fresh is written
	leaving *memtable     // nil: nothing is being written
	written chan struct{} // closed when leaving is on disk, or lost
	lost    error         // why leaving could not be written: it stays, for its rows are nowhere else
	sparse  bool          // the last flush has left segments to compact
	gone    [statemachine.TableCount]*spans
}

// start empties pending for a file that is at an entry.
func (p *pending) start(at position) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.renew(at)
	p.leaving, p.lost = nil, nil
}

// renew begins a new memtable. The caller holds mu.
func (p *pending) renew(at position) {
	// Replicas apply the same entries. They should not all write at the same moment.
	p.fresh, p.dueAt = &memtable{at: at}, 0.7+0.3*rand.Float64()
	for t := range p.gone {
		p.gone[t] = newSpans()
	}
}

// await returns when nothing is being written.
func (p *pending) await() {
	p.mu.RLock()
	written := p.written
	p.mu.RUnlock()
	if written != nil {
		<-written
	}
}

// makeRoom lets entries wait that are further ahead of the disk than two memtables of limit bytes.
func (p *pending) makeRoom(limit int) {
	p.mu.RLock()
	ahead := p.leaving != nil && p.fresh.bytes >= 2*limit
	p.mu.RUnlock()
	if ahead {
		p.await()
	}
}
