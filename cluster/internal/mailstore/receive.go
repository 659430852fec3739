package mailstore

import (
	"bytes"
	"io"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// Receive keeps the snapshot in a stream without changing the state; see RestoreKept. It points to the envelopes
// that an outline has too, so that a replica needs space only for those that it has missed.
//
// Errors: Corrupt (a damaged or cut stream), Invalid (of a newer version), Limited (disk space), Internal.
func (s *Store) Receive(r io.Reader) (Kept, error) {
	in, err := snapshotFormat.newReader(r)
	if err != nil {
		return Kept{}, err
	}
	defer s.segments.pin()()
	v := &receiver{appender: newAppender(&s.segments, make(segmentTable), make(map[uint8]uint32)),
		known: openKnown(s.dir), own: resolver{segments: &s.segments}, room: roomMeter{spares: s.pending.disk.Spares}}
	defer func() {
		v.close()
		v.known.close()
		v.own.close()
		s.segments.retire(v.made)
	}()
	room := roomMeter{spares: s.pending.disk.Spares}
	return s.writeOutline(position{index: in.index, term: in.term}, v.after, room, func(row rowFunc) error {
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
	known known
	own   resolver
	room  roomMeter
}

// store returns the form in which the tree stores a row, after writing the row to a segment if necessary.
func (v *receiver) store(t statemachine.Table, key, row []byte) ([]byte, error) {
	if staysInline(t, row) {
		return row, nil
	}
	if p, ok := v.reuse(key, row); ok {
		return p.encode(key, row), nil
	}
	if err := v.room.take(len(row)); err != nil {
		return nil, err
	}
	p, err := v.append(key, row)
	return p.encode(key, row), err
}

// reuse returns the place of an intact record that equals a row of TableMail, and counts it as live.
func (v *receiver) reuse(key, row []byte) (pointer, bool) {
	size := pointer{length: uint32(recordHeader + len(key) + len(row))}
	r := &record{key: key, stored: size.encode(key, row), at: size}
	at, in, ok := v.known.find(r)
	if !ok {
		return at, false
	}
	if b, _ := v.own.read(at); !r.isIntact(b) || !bytes.HasSuffix(b, row) {
		return at, false
	}
	v.after.point(at, in)
	return at, true
}
