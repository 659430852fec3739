package mailstore

import (
	"bytes"
	"errors"
	"os"
	"slices"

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
	return len(s.segments.byState(ids)[damagedFile]) == len(ids)
}

// salvage gives up the records of some segments that cannot be healed, and deletes the outlines, which have them too.
// Nothing else may use the store.
func (s *Store) salvage(ids []uint32, onLoss func(Loss) error) error {
	// Spares and parity heal only whole files. The others keep their damaged bytes where they are.
	for state, some := range s.segments.byState(ids) {
		for _, id := range some {
			if state == damagedFile {
				_ = os.Link(s.segments.path(id), asidePath(s.dir, s.segments.path(id))) // not all file systems can
			} else if err := s.segments.replace(id); err != nil {
				return err
			}
		}
	}
	_, left, err := s.healSegments(ids)
	if err != nil && !errors.Is(err, errPostponed) {
		return err
	}
	if err := s.ctx.Err(); err != nil {
		return err
	}
	var lost []statemachine.Lost
	loss := make(Loss)
	for _, r := range inTree(left) {
		if r.matches(r.spare) {
			return fault.New(fault.Internal, "write "+s.segments.path(r.at.segment), "the disk is full or fails")
		}
		lost = append(lost, statemachine.Lost{Key: r.key, Size: r.at.valueSize(r.key)})
		loss[statemachine.NamespaceOf(r.key)]++
	}
	if len(lost) > 0 {
		if err := onLoss(loss); err != nil {
			return err
		}
	}
	slices.SortFunc(lost, func(a, b statemachine.Lost) int { return bytes.Compare(a.Key, b.Key) })
	if err := s.rewrite(func(e *edits) { statemachine.New(e).Forget(lost) }); err != nil {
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
