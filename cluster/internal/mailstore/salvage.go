package mailstore

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// isSmallLoss reports whether a last copy may give up damaged records without asking the operator.
func (s *Store) isSmallLoss(damaged []*record) bool {
	size, table := uint64(0), s.segments.treeTable()
	for _, r := range damaged {
		size += uint64(r.at.length)
		if size > maxUnasked || isVital(r.key, table[r.at.segment].class) {
			return false
		}
	}
	ids := segmentsOf(damaged)
	return len(s.segments.byState(ids)[damagedFile]) == len(ids) && s.segments.ioErrors.Load() == 0
}

// rescue heals all that is left of some segments whose files will not be put back, and returns the other records of the
// tree. Nothing else may use the store.
func (s *Store) rescue(ids []uint32) ([]*record, error) {
	// Spares and parity heal only whole files.
	for state, some := range s.segments.byState(ids) {
		if state == damagedFile {
			continue
		}
		for _, id := range some {
			if err := s.segments.replace(id); err != nil {
				return nil, err
			}
		}
	}
	_, left, err := s.healSegments(ids)
	if err != nil && !errors.Is(err, errPostponed) {
		return nil, err
	}
	s.findSparesAside(left)
	p := &patcher{store: s}
	s.healLocally(p, left)
	p.close()
	failed := s.segments.ioErrors.Load()
	left, err = s.segments.damaged(inTree(left))
	if err == nil && s.segments.ioErrors.Load() > failed {
		err = fault.New(fault.Unavailable, "read "+s.segments.dir, "reads fail at random: move the data to a sound disk")
	}
	return left, cmp.Or(err, s.ctx.Err())
}

// findSparesAside searches the trees that were set aside for the spares of records. Their pages cannot be trusted, but
// a page has each key directly before its row.
func (s *Store) findSparesAside(records []*record) {
	wanted, table, keySize := make(map[string]*record), s.segments.treeTable(), 0
	for _, r := range records {
		if isVital(r.key, table[r.at.segment].class) {
			wanted[string(r.key)], keySize = r, len(r.key) // all keys have one size
		}
	}
	if len(wanted) == 0 {
		return
	}
	names, _ := fs.Glob(os.DirFS(s.dir), asideDir+"/"+fileName+"*") // fails only for a malformed pattern
	for _, name := range names {
		for b := disk.ReadAround(filepath.Join(s.dir, name)); len(b) > keySize; b = b[1:] {
			r := wanted[string(b[:keySize])]
			if r == nil {
				continue
			}
			if row := b[keySize:min(int(r.at.length)-recordHeader, len(b))]; r.matches(row) {
				r.spare = bytes.Clone(row)
			}
		}
	}
}

// giveUp removes the records that are left damaged in some segments, and deletes the outlines, which have them too.
// Nothing else may use the store.
func (s *Store) giveUp(ids []uint32, left []*record, onLoss func(Loss) error) error {
	loss := make(Loss)
	for _, r := range left {
		if r.matches(r.spare) {
			return fault.New(fault.Internal, "write "+s.segments.path(r.at.segment), "the disk is full or fails")
		}
		loss[statemachine.NamespaceOf(r.key)]++
	}
	if len(left) > 0 {
		if err := onLoss(loss); err != nil {
			return err
		}
	}
	if err := s.rewrite(func(e *edits) { forget(e, left) }); err != nil {
		return err
	}
	for _, id := range ids {
		if segment, ok := s.segments.treeTable()[id]; ok {
			s.segments.renewParity(id, segment.size)
		}
	}
	defer s.unpin() // the operator has no use for the empty files
	return s.Prune("")
}

// forget removes the envelopes of damaged records from a state.
func forget(e *edits, damaged []*record) {
	var lost []statemachine.Lost
	for _, r := range damaged {
		lost = append(lost, statemachine.Lost{Key: r.key, Size: r.at.valueSize(r.key)})
	}
	slices.SortFunc(lost, func(a, b statemachine.Lost) int { return bytes.Compare(a.Key, b.Key) })
	statemachine.New(e).Forget(lost)
}

// rewrite changes rows without an entry, and flushes them. Nothing else may use the store.
func (s *Store) rewrite(change func(*edits)) error {
	p := &s.pending
	p.mu.Lock()
	err := s.withRows(func(r *rows) {
		e := &edits{rows: r}
		change(e)
		p.fresh.at.sum += e.sum
	})
	if err == nil {
		s.beginFlush(func(failed error) { err = failed })
	}
	p.mu.Unlock()
	p.await()
	return err
}
