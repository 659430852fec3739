package mailstore

import (
	"bytes"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
)

// Accounts and groups end with their vital records: certificates, device groups, vaults, group logs and key slots.
// The tree has a spare copy of each beside the pointer, so that they outlast all segments. A tree is in turn restored
// from the outline and the segments. Spares are no part of the replicated state.

// bucketSpares maps keys of TableMail to their rows.
var bucketSpares = []byte("spares")

// isVital reports whether the row with a key, in a segment of a class, has a spare. History backups are permanent
// too, but large; they have the parity of their segments.
func isVital(key []byte, class uint8) bool {
	switch statemachine.NamespaceOf(key) {
	case envelope.Inbox, envelope.GroupMail, envelope.Blobs:
		return false
	case envelope.Devices, envelope.GroupSlots:
		return true // also once they are superseded: a device that was away takes a missing one for its removal
	case envelope.Name, envelope.Contest:
		return true
	}
	return class == permanentClass
}

// spareOf returns the spare of a row, or nil.
func spareOf(tx *bbolt.Tx, key []byte) []byte {
	if b := tx.Bucket(bucketSpares); b != nil { // schema 5 had none
		return b.Get(key)
	}
	return nil
}

// setSpare sets the spare of a row. A nil row deletes it.
func (w *writer) setSpare(key, stored []byte) error {
	b, err := w.tx.CreateBucketIfNotExists(bucketSpares)
	if err != nil {
		return err
	}
	if stored == nil {
		return b.Delete(key)
	}
	return b.Put(key, bytes.Clone(stored)) // compaction reuses its buffer
}

// protect adds the spares and the parity that permanent records lack, after an upgrade or a restore. It skips damaged
// records, and on a full disk it leaves the rest to a later call.
func (s *Store) protect(db *database) error {
	defer s.segments.pin()()
	for from := []byte{}; from != nil && s.pending.disk.Spares(2*restoreChunk); {
		err := guard("write mailbox store", func() error {
			return db.update(func(w *writer) (err error) {
				from, err = w.addSpares(from)
				return err
			})
		})
		if err != nil {
			return classified("write mailbox store", err)
		}
	}
	for id, segment := range s.segments.treeTable() {
		if segment.class == permanentClass {
			s.segments.completeParity(id, segment.size)
		}
	}
	return nil
}

// addSpares adds a chunk of missing spares, beginning at a key. It returns the key at which to continue, or nil.
func (w *writer) addSpares(from []byte) (next []byte, err error) {
	const t = statemachine.TableMail
	b, err := w.table(t)
	if err != nil {
		return nil, err
	}
	files := resolver{segments: w.segments}
	defer files.close()
	added, c := 0, b.Cursor()
	key, stored := c.Seek(from)
	for ; key != nil && added < restoreChunk; key, stored = c.Next() {
		p, ok := pointerIn(t, key, stored)
		if !ok || !isVital(key, w.before[p.segment].class) || spareOf(w.tx, key) != nil {
			continue
		}
		value, err := files.value(t, key, stored)
		if err != nil {
			continue
		}
		if err := w.setSpare(key, appendChecksum(t, key, value)); err != nil {
			return nil, err
		}
		added += len(value)
	}
	if added == 0 {
		return nil, nil
	}
	next = bytes.Clone(key)
	at, err := readApplied(w.tx)
	if err != nil {
		return nil, err
	}
	return next, w.commit(at)
}
