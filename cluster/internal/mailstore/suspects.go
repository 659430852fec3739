package mailstore

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// suspects holds the segments in which a store in use has met damage, until a goroutine has healed all their records.
type suspects struct {
	turn    rwLock // held while segments are healed, so that no record is fetched twice
	running sync.WaitGroup

	mu      sync.Mutex
	ids     map[uint32]bool
	healing bool // the goroutine runs
}

// Bounds of the delay between two attempts to heal from peers that do not answer.
const minHealPause, maxHealPause = 250 * time.Millisecond, 15 * time.Second

// suspect has segments healed in the background.
func (s *Store) suspect(ids ...uint32) {
	q := &s.suspects
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, id := range ids {
		q.ids[id] = true
	}
	if len(q.ids) > 0 && !q.healing && !s.repairing && s.ctx.Err() == nil {
		q.healing = true
		q.running.Go(s.healSuspects)
	}
}

func (q *suspects) list() []uint32 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Sorted(maps.Keys(q.ids))
}

func (q *suspects) remove(id uint32) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.ids, id)
}

// finish reports whether nothing is left to heal. The goroutine must then end.
func (q *suspects) finish() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.healing = len(q.ids) > 0
	return !q.healing
}

func (s *Store) healSuspects() {
	for pause := minHealPause; s.ctx.Err() == nil; pause = retry.Double(pause, minHealPause, maxHealPause) {
		if s.failed.Load() == nil {
			_, _ = s.healOrFail(s.suspects.list())
		}
		if s.suspects.finish() {
			s.Compact()
			return
		}
		retry.Wait(s.ctx, nil, pause)
	}
}

// Interrupt ends all healing from peers, so that the users of a store that is about to be closed return soon.
func (s *Store) Interrupt() {
	s.suspects.mu.Lock()
	defer s.suspects.mu.Unlock()
	s.cancel()
}

// Healing names the damaged files whose records the store has yet to fetch from its peers, or returns "".
func (s *Store) Healing() string { return nameSegments(s.suspects.list()) }

// healOrFail is healSegments for a store in use, which fails if it needs a record that no peer has.
// Errors: Corrupt, Internal, errPostponed.
func (s *Store) healOrFail(ids []uint32) (found []uint32, err error) {
	found, left, err := s.healSegments(ids)
	if err == nil && len(left) > 0 {
		// Peers rightly lack the records that were deleted or changed meanwhile.
		if ferr := s.viewRows(func(now *rows) {
			left = slices.DeleteFunc(left, func(r *record) bool {
				return !bytes.Equal(now.find(statemachine.TableMail, r.key).stored, r.stored)
			})
		}); ferr != nil {
			return found, ferr
		}
		if len(left) > 0 {
			err = s.segments.describe(segmentsOf(left))
		}
	}
	if errors.Is(err, fault.Corrupt) {
		_ = s.fail(err)
	}
	return found, err
}

// healSegments heals all records of some segments. It returns the segments that were damaged, and the records that still
// are. Errors: errPostponed, Corrupt (the tree), Internal.
func (s *Store) healSegments(ids []uint32) (found []uint32, left []*record, postponed error) {
	for batch := range slices.Chunk(ids, surveyed) {
		some, records, err := s.healBatch(batch)
		found, left = append(found, some...), append(left, records...)
		if err != nil && (!errors.Is(err, errPostponed) || s.ctx.Err() != nil) {
			return found, left, err
		}
		postponed = cmp.Or(postponed, err)
	}
	return found, left, postponed
}

func (s *Store) healBatch(ids []uint32) (found []uint32, left []*record, err error) {
	s.suspects.turn.Lock()
	defer s.suspects.turn.Unlock()
	defer s.segments.pin()()
	listed := s.segments.listed()
	damaged, err := damagedIn(s.database(), &s.segments, ids)
	if err != nil {
		return nil, nil, err
	}
	left, err = s.heal(damaged, unhurried)
	before, after := segmentsOf(damaged), segmentsOf(left)
	for _, id := range ids {
		healed := !slices.Contains(after, id)
		if healed || err == nil {
			s.suspects.remove(id)
		}
		differed := false
		if size := listed[id].size; healed && size > 0 {
			s.segments.pad(id, size)
			differed = s.segments.renewParity(id, size)
		}
		if differed || slices.Contains(before, id) {
			found = append(found, id)
		}
	}
	return found, left, err
}
