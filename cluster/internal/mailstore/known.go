package mailstore

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// known looks up records in a store's outlines, in the order of their keys. It ignores damaged outlines, and reads no
// segment.
type known []*outlineCursor

type outlineCursor struct {
	*outlineReader
	ended       bool
	table       statemachine.Table // of the current row
	key, stored []byte
}

// openKnown opens the outlines of the store in dir, newest first. The result must be closed.
func openKnown(dir string) (k known) {
	names, _ := outlineNames(dir) // nothing is known then
	for _, name := range slices.Backward(names) {
		if in, err := openOutline(dir, name); err == nil {
			k = append(k, &outlineCursor{outlineReader: in})
		}
	}
	return k
}

// find returns the place and the segment of a row with a record's key, size and checksum.
func (k known) find(r *record) (pointer, segment, bool) {
	const t = statemachine.TableMail
	for _, c := range k {
		for !c.ended && cmp.Or(cmp.Compare(c.table, t), bytes.Compare(c.key, r.key)) < 0 {
			var err error
			c.table, c.key, c.stored, err = c.row()
			c.ended = err != nil || c.table == 0
		}
		if c.table != t || !bytes.Equal(c.key, r.key) {
			continue
		}
		if at, ok := r.sameRow(c.stored); ok {
			return at, c.segments[at.segment], true
		}
	}
	return pointer{}, segment{}, false
}

func (k known) close() {
	for _, c := range k {
		c.close()
	}
}
