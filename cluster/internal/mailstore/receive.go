package mailstore

import (
	"bytes"
	"cmp"
	"io"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// Receive keeps the snapshot in a stream without changing the state; see RestoreKept. It points to the envelopes
// that the newest outline has too, so that a replica needs space only for those that it has missed.
//
// Errors: Corrupt (a damaged or cut stream), Invalid (of a newer version), Limited (disk space), Internal.
func (s *Store) Receive(r io.Reader) (Kept, error) {
	in, err := snapshotFormat.newReader(r)
	if err != nil {
		return Kept{}, err
	}
	defer s.segments.pin()()
	v := &receiver{appender: newAppender(&s.segments, make(segmentTable), make(map[uint8]uint32)),
		known: s.openKnown(), room: roomMeter{disk: s.pending.disk}}
	defer func() {
		v.close()
		v.known.close()
		s.segments.retire(v.made)
	}()
	return s.writeOutline(position{index: in.index, term: in.term}, v.after, func(row rowFunc) error {
		err := in.eachUpgraded(func(t statemachine.Table, key, value []byte) error {
			stored, err := v.store(t, key, appendChecksum(t, key, value))
			if err != nil {
				return err
			}
			return row(t, key, stored)
		})
		if err != nil {
			return err
		}
		return v.sync()
	})
}

// receiver stores the envelopes of a snapshot.
type receiver struct {
	*appender
	known *known
	room  roomMeter
}

// store returns the form in which the tree stores a row, after writing the row to a segment if necessary.
func (v *receiver) store(t statemachine.Table, key, row []byte) ([]byte, error) {
	if staysInline(t, row) {
		return row, nil
	}
	if p, ok := v.known.find(key, row); ok {
		s := v.known.in.segments[p.segment]
		s.live = v.after[p.segment].live + p.length
		v.after[p.segment] = s
		return p.encode(key, row), nil
	}
	if err := v.room.take(len(row)); err != nil {
		return nil, err
	}
	p, err := v.append(key, row)
	return p.encode(key, row), err
}

// known looks up envelopes in an outline, in the order of their keys. It ignores whatever is damaged.
type known struct {
	in     *outlineReader // nil: there is none
	files  resolver
	intact map[uint32]bool // by segment

	ended       bool
	table       statemachine.Table // of the current row
	key, stored []byte
}

func (s *Store) openKnown() *known {
	k := &known{files: resolver{segments: &s.segments}, intact: make(map[uint32]bool), ended: true}
	if o := s.segments.newestOutline(); o != nil {
		if in, err := openOutline(s.dir, o.Name); err == nil {
			k.in, k.ended = in, false
		}
	}
	return k
}

// find returns the location of a record that equals a row of TableMail.
func (k *known) find(key, row []byte) (p pointer, ok bool) {
	const t = statemachine.TableMail
	for !k.ended && cmp.Or(cmp.Compare(k.table, t), bytes.Compare(k.key, key)) < 0 {
		var err error
		k.table, k.key, k.stored, err = k.in.row()
		k.ended = err != nil || k.table == 0
	}
	if !bytes.Equal(k.key, key) || !isPointer(k.table, k.stored) || weight(k.stored) != weight(row) {
		return p, false
	}
	p, err := decodePointer(key, k.stored)
	if err != nil || !k.isIntact(p.segment) {
		return p, false
	}
	value, err := k.files.value(t, key, k.stored)
	return p, err == nil && bytes.Equal(value, row[:len(row)-crc32Size])
}

// isIntact reports whether all records of a segment are, as checks and compaction require.
func (k *known) isIntact(id uint32) bool {
	intact, checked := k.intact[id]
	if !checked {
		s, listed := k.in.segments[id]
		intact = listed && k.files.segments.verify(id, s.size, unmetered) == nil
		k.intact[id] = intact
	}
	return intact
}

func (k *known) close() {
	k.files.close()
	if k.in != nil {
		k.in.close()
	}
}
