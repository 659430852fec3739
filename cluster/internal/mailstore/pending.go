package mailstore

import (
	"math/rand/v2"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// pending holds the applied changes that may not be in the file yet. Entries modify fresh while a goroutine
// writes leaving to the file. ApplyBatch blocks on the disk only when it is far ahead of it.
type pending struct {
	disk *disk.Disk

	mu      rwLock // held exclusively by ApplyBatch, shared by readers
	fresh   *memtable
	dueAt   float64       // fraction of the store's budget share at which fresh is flushed
	leaving *memtable     // the memtable being flushed; nil: none
	written chan struct{} // closed when the flush of leaving has succeeded or failed
	lost    error         // why the flush failed; leaving is kept because it has the only copy of its rows
	gone    [statemachine.TableCount]*spans
}

// start resets pending for a file at the given position.
func (p *pending) start(at position) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.renew(at)
	p.leaving, p.lost = nil, nil
}

// renew begins a new memtable. The caller holds mu.
func (p *pending) renew(at position) {
	// Replicas apply the same entries. Add jitter so that they do not all flush at once.
	p.fresh, p.dueAt = &memtable{at: at}, 0.7+0.3*rand.Float64()
	for t := range p.gone {
		p.gone[t] = newSpans()
	}
}

// await waits for the running flush, if any.
func (p *pending) await() {
	p.mu.RLock()
	written := p.written
	p.mu.RUnlock()
	if written != nil {
		<-written
	}
}

// makeRoom waits for the running flush if the fresh memtable has reached twice limit bytes.
func (p *pending) makeRoom(limit int) {
	p.mu.RLock()
	ahead := p.leaving != nil && p.fresh.bytes >= 2*limit
	p.mu.RUnlock()
	if ahead {
		p.await()
	}
}
