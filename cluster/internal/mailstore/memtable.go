package mailstore

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"iter"
	"slices"
	"sync"

	"github.com/google/btree"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// change is the newest value of a row that an entry changed.
type change struct {
	key    []byte
	stored []byte // with its checksum; nil: the row was deleted
	below  bool   // an older version exists in the file or in the previous memtable
}

// void reports whether the change has no effect: it was withdrawn, or the row was created and deleted within one memtable.
func (c change) void() bool { return c.stored == nil && !c.below }

// memtable holds changed rows until they are flushed. A nil memtable is empty.
type memtable struct {
	arena
	tables  [statemachine.TableCount]index
	bytes   int // size of all changes, including overwritten ones
	freed   int // segment bytes that the changes free
	urgency urgency
	at      position // after the last entry
}

// index locates the changes of one table. Most are never read in key order before the flush, so they are sorted
// on demand.
type index struct {
	slots []slot // a hash table with linear probing, at most half full
	used  int

	mu       sync.Mutex // serializes readers, which sort; a writer has exclusive access anyway
	unsorted []ref
	sorted   *btree.BTreeG[[]byte] // keys of the changes that are not void
}

type slot struct {
	hash uint32 // of the key; 0: the slot is free
	ref  ref
}

// seed prevents clients from choosing keys that collide.
var seed = maphash.MakeSeed()

// find returns the slot of a key, or the free one where it belongs, and the key's hash.
func (m *memtable) find(x *index, key []byte) (*slot, uint32) {
	hash := uint32(maphash.Bytes(seed, key)) | 1<<31
	for i, mask := hash, uint32(len(x.slots)-1); ; i++ {
		if s := &x.slots[i&mask]; s.hash == 0 || s.hash == hash && bytes.Equal(m.arena.at(s.ref).key, key) {
			return s, hash
		}
	}
}

func (x *index) grow() {
	old := x.slots
	x.slots = make([]slot, max(2*len(old), 16))
	mask := uint32(len(x.slots) - 1)
	for _, s := range old {
		i := s.hash
		for s.hash != 0 && x.slots[i&mask].hash != 0 {
			i++
		}
		if s.hash != 0 {
			x.slots[i&mask] = s
		}
	}
}

// get returns the change of a row.
func (m *memtable) get(t statemachine.Table, key []byte) (c change, ok bool) {
	if m == nil || m.tables[t].used == 0 {
		return c, false
	}
	s, _ := m.find(&m.tables[t], key)
	if s.hash == 0 {
		return c, false
	}
	return m.arena.at(s.ref), true
}

// next returns the first change whose key is not below from, and that is not void.
func (m *memtable) next(t statemachine.Table, from []byte) (first change, ok bool) {
	if m == nil || m.tables[t].used == 0 {
		return first, false
	}
	m.sortedKeys(t).AscendGreaterOrEqual(from, func(key []byte) bool {
		first, ok = m.get(t, key)
		return false
	})
	return first, ok
}

func (m *memtable) sortedKeys(t statemachine.Table) *btree.BTreeG[[]byte] {
	x := &m.tables[t]
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.sorted == nil {
		x.sorted = btree.NewG(16, func(a, b []byte) bool { return bytes.Compare(a, b) < 0 })
	}
	for _, r := range x.unsorted {
		if c, _ := m.get(t, m.arena.at(r).key); !c.void() {
			x.sorted.ReplaceOrInsert(c.key)
		}
	}
	x.unsorted = x.unsorted[:0]
	return x.sorted
}

// put sets a row and returns it with its checksum. A nil value deletes it. had is set if the row existed.
func (m *memtable) put(t statemachine.Table, key, value []byte, had bool) (stored []byte) {
	const overhead = changeHeader + 32 // bytes per change in addition to its key and row
	if value == nil && !had {
		return nil
	}
	x := &m.tables[t]
	if 2*x.used >= len(x.slots) {
		x.grow()
	}
	s, hash := m.find(x, key)
	first := s.hash == 0 || m.arena.at(s.ref).void()
	below := had
	if !first {
		below = m.arena.at(s.ref).below
	}
	size := 0
	if value != nil {
		size = len(value) + crc32Size
	}
	s.ref = m.add(key, size, below)
	m.bytes += overhead + len(key) + size
	c := m.arena.at(s.ref)
	if value != nil {
		appendChecksum(t, key, append(c.stored[:0], value...))
	}
	switch {
	case c.void() && x.sorted != nil:
		x.sorted.Delete(key)
	case first:
		x.unsorted = append(x.unsorted, s.ref)
	}
	if s.hash == 0 {
		s.hash, x.used = hash, x.used+1
	}
	return c.stored
}

// withdraw makes the existing change of a row void.
func (m *memtable) withdraw(t statemachine.Table, key []byte) {
	x := &m.tables[t]
	s, _ := m.find(x, key)
	s.ref = m.add(key, 0, false)
	m.bytes += changeHeader + len(key)
	if x.sorted != nil {
		x.sorted.Delete(key)
	}
}

// inOrder yields the non-void changes of a table in key order.
func (m *memtable) inOrder(t statemachine.Table) iter.Seq[change] {
	// Sort with a copy of each key's prefix, so that few comparisons have to read the arena.
	type sortable struct {
		high, low uint64
		ref       ref
	}
	all := make([]sortable, 0, m.tables[t].used)
	for _, s := range m.tables[t].slots {
		if s.hash == 0 {
			continue
		}
		if c := m.arena.at(s.ref); !c.void() {
			var head [16]byte
			copy(head[:], c.key)
			high, low := binary.BigEndian.Uint64(head[:]), binary.BigEndian.Uint64(head[8:])
			all = append(all, sortable{high, low, s.ref})
		}
	}
	slices.SortFunc(all, func(a, b sortable) int {
		if order := cmp.Or(cmp.Compare(a.high, b.high), cmp.Compare(a.low, b.low)); order != 0 {
			return order
		}
		return bytes.Compare(m.arena.at(a.ref).key, m.arena.at(b.ref).key)
	})
	return func(yield func(change) bool) {
		for _, s := range all {
			if !yield(m.arena.at(s.ref)) {
				return
			}
		}
	}
}
