package mailstore

import (
	"bytes"

	"github.com/google/btree"
)

// spans records key ranges of a table that have no rows. A deletion loop repeatedly seeks from the same key,
// and would otherwise rescan all deleted rows in the memtable each time.
type spans struct{ inOrder *btree.BTreeG[span] }

type span struct{ from, to []byte }

// lastKey is above all keys.
var lastKey = bytes.Repeat([]byte{0xff}, maxKey+1)

func newSpans() *spans {
	return &spans{btree.NewG(16, func(a, b span) bool { return bytes.Compare(a.from, b.from) < 0 })}
}

// around returns the span that key is in, or that ends at key.
func (s *spans) around(key []byte) (found span, ok bool) {
	if s == nil || s.inOrder.Len() == 0 {
		return found, false
	}
	s.inOrder.DescendLessOrEqual(span{from: key}, func(last span) bool {
		found, ok = last, bytes.Compare(key, last.to) <= 0
		return false
	})
	return found, ok
}

// skip returns the lowest key, at or after key, at which there may be a row.
func (s *spans) skip(key []byte) []byte {
	if gone, ok := s.around(key); ok {
		return gone.to
	}
	return key
}

// add records that there are no rows in [from, to). A nil to means the end of the table.
func (s *spans) add(from, to []byte) {
	gone := span{bytes.Clone(from), bytes.Clone(to)}
	if to == nil {
		gone.to = lastKey
	}
	if before, ok := s.around(from); ok {
		gone.from = before.from
	}
	var within []span
	s.inOrder.AscendRange(gone, span{from: gone.to}, func(old span) bool {
		within = append(within, old)
		return true
	})
	for _, old := range within {
		s.inOrder.Delete(old)
	}
	s.inOrder.ReplaceOrInsert(gone)
}

// cut shortens the span that contains the key of a new row.
func (s *spans) cut(key []byte) {
	if gone, ok := s.around(key); ok && !bytes.Equal(key, gone.to) {
		s.inOrder.ReplaceOrInsert(span{gone.from, bytes.Clone(key)})
	}
}
