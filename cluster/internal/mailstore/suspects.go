package mailstore

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/safefile"
)

// suspects holds the segments in which a store in use has met damage, until a goroutine has healed all their records.
type suspects struct {
	turn     rwLock // held while segments are healed, so that no record is fetched twice
	running  sync.WaitGroup
	hurrying atomic.Bool // see withhold
	saved    []byte      // the contents of suspectsFile; guarded by turn

	mu      sync.Mutex
	ids     map[uint32]bool
	healing bool // the goroutine runs
}

// Bounds of the delay between two attempts to heal from peers that do not answer.
const minHealPause, maxHealPause = 250 * time.Millisecond, 15 * time.Second

// suspect has these segments and the other suspects healed in the background.
func (s *Store) suspect(ids ...uint32) {
	q := &s.suspects
	q.add(ids)
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.ids) > 0 && !q.healing && !s.repairing && s.ctx.Err() == nil {
		q.healing = true
		q.running.Go(s.healSuspects)
	}
}

// inBackground runs fn in a goroutine that Close waits for, unless the store is closing or under repair.
func (s *Store) inBackground(fn func()) {
	s.suspects.mu.Lock()
	defer s.suspects.mu.Unlock()
	if !s.repairing && s.ctx.Err() == nil {
		s.suspects.running.Go(fn)
	}
}

// suspectsFile lists the suspects as u32 while there are any. Open reads few segments, and would otherwise take a store that
// was half healed for intact.
const suspectsFile = "suspects"

// saveSuspects updates suspectsFile. After a failure, the next call tries again. The caller holds suspects.turn.
func (s *Store) saveSuspects() {
	path, list := filepath.Join(s.dir, suspectsFile), appendU32(nil, s.suspects.list()...)
	var err error
	if len(list) == 0 {
		err = removeIfThere(path)
	} else if !bytes.Equal(list, s.suspects.saved) {
		err = safefile.Replace(path, list)
	}
	if err == nil {
		s.suspects.saved = list
	}
}

// loadSuspects returns the segments in suspectsFile. A wrong number costs only a read, so the file has no checksum.
func (s *Store) loadSuspects() (ids []uint32) {
	f, err := os.Open(filepath.Join(s.dir, suspectsFile))
	if err != nil {
		return nil
	}
	defer f.Close()
	list, _ := io.ReadAll(io.LimitReader(f, 4*maxListed))
	s.suspects.saved = list
	for ; len(list) >= 4; list = list[4:] {
		ids = append(ids, binary.BigEndian.Uint32(list))
	}
	return ids
}

func (q *suspects) add(ids []uint32) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, id := range ids {
		q.ids[id] = true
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
			_ = s.protect(s.database()) // the next Check tries again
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

// Missing returns the bytes of live records in the files that Healing names.
func (s *Store) Missing() (size uint64) {
	table := s.segments.treeTable()
	for _, id := range s.suspects.list() {
		size += uint64(table[id].live)
	}
	return size
}

// healOrFail is healSegments for a store in use, which fails if it needs a record that no peer has.
// Errors: Corrupt, Internal, errPostponed.
func (s *Store) healOrFail(ids []uint32) (found []uint32, err error) {
	found, left, err := s.healSegments(ids)
	if lost := s.current(left); err == nil && len(lost) > 0 {
		err = s.segments.describe(segmentsOf(lost))
	}
	if errors.Is(err, fault.Corrupt) {
		_ = s.fail(err)
	}
	return found, err
}

// healSegments heals all records of some segments. It returns the segments that were damaged, and the records that still
// are. Errors: errPostponed, Corrupt (the tree), Internal.
func (s *Store) healSegments(ids []uint32) (found []uint32, left []*record, postponed error) {
	defer s.suspect()
	for ; len(ids) > 0; ids = ids[min(len(ids), surveyed):] {
		some, records, err := s.healBatch(ids)
		found, left = append(found, some...), append(left, records...)
		if err != nil && (!errors.Is(err, errPostponed) || s.ctx.Err() != nil) {
			return found, left, err
		}
		postponed = cmp.Or(postponed, err)
	}
	return found, left, postponed
}

// healBatch heals the first segments of a queue. That can take hours, so the others count as suspects meanwhile.
func (s *Store) healBatch(queue []uint32) (found []uint32, left []*record, err error) {
	ids := queue[:min(len(queue), surveyed)]
	s.suspects.turn.Lock()
	defer s.suspects.turn.Unlock()
	defer s.segments.pin()()
	listed := s.segments.listed()
	damaged, err := damagedIn(s.database(), &s.segments, ids)
	if err != nil {
		return nil, nil, err
	}
	before := segmentsOf(damaged)
	if len(before) > 0 {
		// Files are often lost together, and the repair must not count as ended until a read meets the next.
		s.suspects.add(slices.Concat(before, queue[len(ids):], s.segments.incomplete(s.segments.treeTable())))
	}
	s.saveSuspects()
	defer s.saveSuspects()
	left, err = s.heal(damaged, unhurried)
	after, incomplete := segmentsOf(left), segmentsOf(s.current(left))
	for _, id := range ids {
		healed := !slices.Contains(after, id)
		if !slices.Contains(incomplete, id) {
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
