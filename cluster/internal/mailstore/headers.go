package mailstore

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// A record that is lost before it has a spare would make entries wait for its body. Its header is a thousandth of a part of
// a file, so the store fetches all such headers ahead of the bodies. An entry that comes before that fetches only headers too.

// headersAhead is the most headers that an entry fetches at once.
const headersAhead = 256

// fetchHeaders sets the spare of each record to its header, if a peer has that and no other contradicts it.
func (s *Store) fetchHeaders(records []*record, wait time.Duration) {
	headers := make(map[*record][][]byte)
	for _, peer := range s.peers() {
		ctx, cancel := context.WithTimeout(s.ctx, wait)
		_ = request(ctx, peer, records, true, func(r *record, header []byte) error { // the peer may be down
			if r.origins.VerifyHeader(r.key, header) {
				headers[r] = append(headers[r], bytes.Clone(header))
			}
			return nil
		})
		cancel()
	}
	for r, got := range headers {
		if !slices.ContainsFunc(got, func(h []byte) bool { return !bytes.Equal(h, got[0]) }) {
			r.spare = appendChecksum(statemachine.TableMail, r.key, got[0])
		}
	}
}

// fetchSpares obtains what entries need of the damaged records in some segments. It tries until each has a spare, or is
// healed or deleted.
func (s *Store) fetchSpares(db *database, ids []uint32) {
	for pause := minHealPause; len(ids) > 0; pause = retry.Double(pause, minHealPause, maxHealPause) {
		var left []uint32
		for batch := range slices.Chunk(ids, surveyed) {
			lacking, err := s.fetchSparesOnce(db, batch)
			if err != nil || s.ctx.Err() != nil || s.failed.Load() != nil {
				return // the healer reports the same error
			}
			left = append(left, segmentsOf(s.current(lacking))...)
		}
		ids = left
		if len(ids) > 0 {
			retry.Wait(s.ctx, nil, pause)
		}
	}
}

// fetchSparesOnce is one attempt of fetchSpares. It returns the records that no peer has supplied.
func (s *Store) fetchSparesOnce(db *database, ids []uint32) (lacking []*record, err error) {
	defer s.segments.pin()()
	var records []*record
	err = guard("read mailbox store", func() error {
		return db.view(func(tx *bbolt.Tx) (err error) {
			records, err = collectInTree(tx, nil, func(key []byte, at pointer) bool {
				return slices.Contains(ids, at.segment) && spareOf(tx, key) == nil
			})
			return err
		})
	})
	if err == nil {
		records, err = s.segments.damaged(records)
	}
	if err != nil {
		return nil, err
	}
	var vital, others []*record
	table := s.segments.treeTable()
	for _, r := range records {
		if isVital(r.key, table[r.at.segment].class) {
			vital = append(vital, r)
		} else {
			others = append(others, r)
		}
	}
	lacking, _ = s.heal(vital, unhurried) // entries read their bodies
	for batch := range slices.Chunk(others, MaxReferences) {
		s.fetchHeaders(batch, unhurried)
		if err := s.saveSpares(db, batch); err != nil {
			return nil, err
		}
	}
	return append(lacking, slices.DeleteFunc(others, func(r *record) bool { return r.spare != nil })...), nil
}

// saveSpares stores the spares of those records that the tree still has without one.
func (s *Store) saveSpares(db *database, records []*record) error {
	records = slices.DeleteFunc(slices.Clone(records), func(r *record) bool { return r.spare == nil })
	if len(records) == 0 || !s.pending.disk.Spares(2*restoreChunk) {
		return nil
	}
	return guard("write mailbox store", func() error {
		return db.update(func(w *writer) error {
			b, err := w.table(statemachine.TableMail)
			if err != nil {
				return err
			}
			for _, r := range records {
				if !bytes.Equal(b.Get(r.key), r.stored) || spareOf(w.tx, r.key) != nil {
					continue
				}
				if err := w.setSpare(r.key, r.spare); err != nil {
					return err
				}
			}
			return w.commitSpares()
		})
	})
}

// fetchedSpare returns the spare for a row of the file that has none, if its record is damaged and r may wait for the peers.
// Otherwise, or if they do not supply it, the result is nil.
func (r *rows) fetchedSpare(of row) []byte {
	if spare, asked := r.fetched[string(of.key)]; asked || r.wait == 0 || r.err != nil {
		return spare
	}
	if _, err := r.files.value(statemachine.TableMail, of.key, of.stored); !errors.Is(err, fault.Corrupt) {
		return nil
	}
	count := 0
	records, err := collectInTree(r.tx, statemachine.OwnerPrefix(of.key), func(key []byte, _ pointer) bool {
		if count == headersAhead || !follows(key, of.key) || spareOf(r.tx, key) != nil {
			return false
		}
		count++
		return true
	})
	if err == nil {
		records, err = r.store.segments.damaged(records)
	}
	if err != nil {
		return nil // reading the record reports it
	}
	r.store.suspect(segmentsOf(records)...)
	r.store.fetchHeaders(records, r.wait)
	if r.fetched == nil {
		r.fetched = make(map[string][]byte)
	}
	for _, one := range records {
		r.fetched[string(one.key)] = one.spare
	}
	return r.fetched[string(of.key)]
}
