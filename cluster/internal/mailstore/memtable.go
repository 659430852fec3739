package mailstore

import (
	"bytes"
	"sync"

	"github.com/google/btree"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// change is the newest value of a row that an entry changed.
type change struct {
	key    []byte
	stored []byte // with its checksum; nil: the row was deleted
	below  bool   // an older one lies in the file, or in the memtable before
}

func before(a, b *change) bool { return bytes.Compare(a.key, b.key) < 0 }

// changes are those of one table. Most are never looked for by their order before they are written, so they
// are sorted when somebody asks.
type changes struct {
	byKey map[string]*change

	mu       sync.Mutex // readers sort, too; who changes rows is alone
	unsorted []*change
	sorted   *btree.BTreeG[*change]
}

func (c *changes) inOrder() *btree.BTreeG[*change] {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, next := range c.unsorted {
		c.sorted.ReplaceOrInsert(next)
	}
	c.unsorted = nil
	return c.sorted
}

// memtable holds what entries changed until it is in the file.
type memtable struct {
	tables [statemachine.TableCount]changes
	bytes  int      // of all changes made, those that others have replaced included
	freed  int      // bytes in segments that the changes give up
	at     position // after the last entry
}

func newMemtable(at position) *memtable {
	m := &memtable{at: at}
	for t := range m.tables {
		m.tables[t].byKey, m.tables[t].sorted = make(map[string]*change), btree.NewG(16, before)
	}
	return m
}

// get returns the change of a row, nil if there is none. A nil memtable has none.
func (m *memtable) get(t statemachine.Table, key []byte) *change {
	if m == nil {
		return nil
	}
	return m.tables[t].byKey[string(key)]
}

// next returns the first change whose key is not below from, nil if there is none.
func (m *memtable) next(t statemachine.Table, from []byte) (first *change) {
	if m == nil || len(m.tables[t].byKey) == 0 {
		return nil
	}
	m.tables[t].inOrder().AscendGreaterOrEqual(&change{key: from}, func(c *change) bool {
		first = c
		return false
	})
	return first
}

// put changes a row; stored nil deletes it. old is what was there before.
func (m *memtable) put(t statemachine.Table, key, stored, old []byte) {
	const overhead = 128 // what a change takes beside its key and value
	m.bytes += len(stored)
	table, c := &m.tables[t], m.get(t, key)
	switch {
	case c == nil && (stored != nil || old != nil):
		m.bytes += len(key) + overhead
		c = &change{bytes.Clone(key), stored, old != nil}
		table.byKey[string(key)] = c
		table.unsorted = append(table.unsorted, c)
	case c == nil:
	case stored == nil && !c.below: // it came and went
		delete(table.byKey, string(key))
		table.inOrder().Delete(c)
	default:
		c.stored = stored
	}
}

// pending is what was applied and is not known to be in the file. Entries change fresh, while a goroutine
// writes leaving to the file: nobody waits for the disk but who is far ahead of it.
type pending struct {
	disk *disk.Disk

	mu      sync.RWMutex // ApplyBatch holds it alone, readers share it
	fresh   *memtable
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
	p.fresh = newMemtable(at)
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
