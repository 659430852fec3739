package mailstore

import (
	"bytes"
	"cmp"
	"path/filepath"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// record is a row in a segment, as the tree or an outline describes it.
type record struct {
	key, stored []byte // stored is the encoded pointer
	at          pointer

	inTree  bool                  // otherwise only an outline has it
	spare   []byte                // nil: there is none
	origins *statemachine.Origins // verifies a peer's copy
	healed  bool
}

// reference names the record to a peer. See Store.Records.
func (r *record) reference() []byte { return slices.Concat(r.key, r.stored) }

// matches reports whether a row has the record's size and checksum.
func (r *record) matches(row []byte) bool {
	if len(row) != r.at.valueSize(r.key)+crc32Size || weight(row) != weight(r.stored) {
		return false
	}
	_, err := verifyChecksum(statemachine.TableMail, r.key, row)
	return err == nil
}

// head returns the bytes before the row in the segment.
func (r *record) head() []byte {
	return appendRecordHead(nil, r.key, r.at.valueSize(r.key)+crc32Size)
}

// isIntact reports whether b is the record as it was written.
func (r *record) isIntact(b []byte) bool {
	row, ok := bytes.CutPrefix(b, r.head())
	return ok && r.matches(row)
}

// sameRow reports whether another replica's or outline's pointer is for a row of the same size and checksum.
func (r *record) sameRow(stored []byte) (pointer, bool) {
	p, ok := pointerIn(statemachine.TableMail, r.key, stored)
	return p, ok && p.length == r.at.length && weight(stored) == weight(r.stored)
}

// collect returns the wanted records among the rows that each produces.
func collect(each func(rowFunc) error, wanted func(key []byte, at pointer) bool) (found []*record, err error) {
	origins := statemachine.NewOrigins()
	err = each(func(t statemachine.Table, key, stored []byte) error {
		if t != statemachine.TableMail {
			origins.Add(t, key, stored[:max(len(stored)-crc32Size, 0)])
		} else if at, ok := pointerIn(t, key, stored); ok && wanted(key, at) {
			origins.Add(t, key, nil)
			found = append(found, &record{key: bytes.Clone(key), stored: bytes.Clone(stored), at: at, origins: origins})
		}
		return nil
	})
	return found, err
}

// collectInTree is collect for the mailboxes of a tree whose keys have a prefix.
func collectInTree(tx *bbolt.Tx, prefix []byte, wanted func(key []byte, at pointer) bool) ([]*record, error) {
	found, err := collect(func(row rowFunc) error {
		for _, t := range statemachine.OriginTables {
			c := tx.Bucket(bucketOf(t)).Cursor()
			for key, stored := c.Seek(prefix); key != nil && bytes.HasPrefix(key, prefix); key, stored = c.Next() {
				if err := row(t, key, stored); err != nil {
					return err
				}
			}
		}
		return nil
	}, wanted)
	for _, r := range found {
		r.inTree, r.spare = true, bytes.Clone(spareOf(tx, r.key))
	}
	return found, err
}

// surveyed is the number of segments whose records are held in memory together. Each such batch costs a walk of the
// tree and of the outlines.
const surveyed = 16

// damagedIn returns the damaged records of some segments that the tree or an outline points to. Damage to the other
// bytes of a segment does not matter.
func damagedIn(db *database, in *segments, ids []uint32) (found []*record, err error) {
	seen := make(map[pointer]bool)
	wanted := func(_ []byte, at pointer) bool {
		if !slices.Contains(ids, at.segment) || seen[at] {
			return false
		}
		seen[at] = true
		return true
	}
	err = guard("check mailbox store", func() error {
		return db.view(func(tx *bbolt.Tx) (err error) {
			found, err = collectInTree(tx, nil, wanted)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	dir := filepath.Dir(in.dir)
	names, _ := outlineNames(dir) // CheckKept reports the damage of an outline
	for _, name := range names {
		if more, err := collect(rowsOfOutline(dir, name), wanted); err == nil {
			found = append(found, more...)
		}
	}
	return in.damaged(found)
}

// damaged returns the records that are not intact, in the order of their places. Errors: Internal.
func (s *segments) damaged(records []*record) (out []*record, _ error) {
	slices.SortFunc(records, func(a, b *record) int {
		return cmp.Or(cmp.Compare(a.at.segment, b.at.segment), cmp.Compare(a.at.offset, b.at.offset))
	})
	files := resolver{segments: s}
	defer files.close()
	for _, r := range records {
		b, err := files.read(r.at)
		if err != nil && kindOfReadError(err) != fault.Corrupt {
			return nil, unreadable(r.at.segment, err)
		}
		if !r.isIntact(b) {
			out = append(out, r)
		}
	}
	return out, nil
}

// segmentsOf returns the segments of records, in order.
func segmentsOf(records []*record) (ids []uint32) {
	for _, r := range records {
		ids = append(ids, r.at.segment)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
