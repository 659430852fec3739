package mailstore

import (
	"bytes"
	"errors"
	"maps"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// Accounts and groups end with their vital records: certificates, device groups, vaults, group logs and key slots.
// The tree has a spare copy of each beside the pointer, so that they outlast all segments. A tree is in turn restored
// from the outline and the segments. The spare of any other record is its header, which is all that entries need of it.
// Spares are no part of the replicated state.

// bucketSpares maps keys of TableMail to their rows or headers, with a checksum.
var bucketSpares = []byte("spares")

// isVital reports whether the row with a key, in a segment of a class, has a whole spare. History backups are permanent
// too, but large; they have the parity of their segments.
func isVital(key []byte, class uint8) bool {
	switch statemachine.NamespaceOf(key) {
	case envelope.Inbox, envelope.GroupMail, envelope.Blobs:
		return false
	case envelope.Devices, envelope.GroupSlots:
		return true // also once they are superseded: a device that was away takes a missing one for its removal
	case envelope.Name, envelope.Contest, envelope.Staged:
		return true
	}
	return class == permanentClass
}

// headerOf returns the header in a value of TableMail.
func headerOf(value []byte) []byte { return value[:min(len(value), statemachine.MailHeader)] }

// spareFor returns a new spare for a row in a segment of a class.
func spareFor(key, stored []byte, class uint8) []byte {
	if isVital(key, class) {
		return bytes.Clone(stored)
	}
	return appendChecksum(statemachine.TableMail, key, bytes.Clone(headerOf(stored[:len(stored)-crc32Size])))
}

// spareOf returns the spare of a row, or nil.
func spareOf(tx *bbolt.Tx, key []byte) []byte {
	if b := tx.Bucket(bucketSpares); b != nil { // schema 5 had none
		return b.Get(key)
	}
	return nil
}

// setSpare sets the spare of a row. A nil spare deletes it.
func (w *writer) setSpare(key, spare []byte) error {
	b, err := w.tx.CreateBucketIfNotExists(bucketSpares)
	if err != nil {
		return err
	}
	b.FillPercent = 0.9 // see writer.table
	switch {
	case spare == nil:
		return b.Delete(key)
	case bytes.Equal(b.Get(key), spare): // compaction has moved the record
		return nil
	}
	return b.Put(key, spare)
}

// protect adds the spares and the parity that records lack, after an upgrade or a restore. The spares of all but the vital
// records take a read of the whole store, so they follow in the background.
func (s *Store) protect(db *database) error {
	defer s.segments.pin()()
	if _, err := s.addSpares(db, isVital); err != nil {
		return err
	}
	s.inBackground(func() {
		// After an error, the next Check tries again.
		if damaged, err := s.addSpares(db, func([]byte, uint8) bool { return true }); err == nil {
			s.fetchSpares(db, damaged)
		}
	})
	for id, segment := range s.segments.treeTable() {
		if segment.class == permanentClass {
			s.segments.completeParity(id, segment.size)
		}
	}
	return nil
}

// addSpares adds the missing spares of the wanted records. It returns the segments of those that are damaged, and has them
// healed. On a full disk it leaves the rest to a later call.
func (s *Store) addSpares(db *database, wanted func(key []byte, class uint8) bool) ([]uint32, error) {
	found := make(map[uint32]bool)
	for from := []byte{}; from != nil && s.ctx.Err() == nil && s.pending.disk.Spares(2*restoreChunk); {
		var damaged []*record
		err := guard("write mailbox store", func() error {
			return db.update(func(w *writer) (err error) {
				from, damaged, err = w.addSpares(from, wanted)
				return err
			})
		})
		if err != nil {
			return nil, classified("write mailbox store", err)
		}
		for _, id := range segmentsOf(s.current(damaged)) {
			found[id] = true
			s.suspect(id)
		}
	}
	return slices.Sorted(maps.Keys(found)), nil
}

// addSpares adds a chunk of missing spares, beginning at a key. It returns the key at which to continue, or nil, and the
// records that it could not read.
func (w *writer) addSpares(from []byte, wanted func(key []byte, class uint8) bool) (next []byte, damaged []*record, err error) {
	const t = statemachine.TableMail
	b, err := w.table(t)
	if err != nil {
		return nil, nil, err
	}
	files := resolver{segments: w.segments}
	defer files.close()
	added := false
	c := b.Cursor()
	key, stored := c.Seek(from)
	for read := 0; key != nil && read < restoreChunk; key, stored = c.Next() {
		read += len(key) + len(stored)
		p, ok := pointerIn(t, key, stored)
		class := w.before[p.segment].class
		if !ok || !wanted(key, class) || spareOf(w.tx, key) != nil {
			continue
		}
		read += int(p.length)
		value, err := files.value(t, key, stored)
		if errors.Is(err, fault.Corrupt) {
			damaged = append(damaged, &record{key: bytes.Clone(key), stored: bytes.Clone(stored), at: p})
		}
		if err != nil {
			continue
		}
		if err := w.setSpare(key, spareFor(key, appendChecksum(t, key, value), class)); err != nil {
			return nil, nil, err
		}
		added = true
	}
	next = bytes.Clone(key)
	if !added {
		return next, damaged, nil
	}
	return next, damaged, w.commitSpares()
}

// commitSpares commits a transaction that has changed no row.
func (w *writer) commitSpares() error {
	at, err := readApplied(w.tx)
	if err != nil {
		return err
	}
	return w.commit(at)
}
