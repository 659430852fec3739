package mailstore

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// A store stays in use while it lacks records, and fetches none under its lock. Entries need only spares; for those that
// are missing, see headers.go. A reader that needs a record leaves the lock, fetches it ahead of the others, and starts again.

// errHealing is the error in place of a response that needs a record which the store lacks.
func errHealing() *fault.Error {
	return fault.New(fault.Unavailable, "read mailbox store", "this replica is fetching a damaged record from another")
}

// A reader that meets damage heals up to healAhead bytes of the namespace, and waits for each peer for
// at most healWait. The background healer waits as long as the peer makes progress.
const (
	healAhead = 256 << 10
	healWait  = 5 * time.Second
	unhurried = 24 * time.Hour
)

func (r *rows) Header(key []byte) (header []byte, size int) {
	const t = statemachine.TableMail
	of := r.find(t, key)
	if at, ok := pointerIn(t, key, of.stored); ok && of.inFile {
		spare := spareOf(r.tx, key)
		if spare == nil {
			spare = r.fetchedSpare(of)
		}
		if spare != nil {
			return headerOf(r.value(t, row{key: key, stored: spare})), at.valueSize(key)
		}
	}
	value := r.value(t, of)
	return headerOf(value), len(value)
}

func (r *rows) Answer(key []byte) []byte {
	const t = statemachine.TableMail
	of := r.find(t, key)
	if !of.inFile || !isPointer(t, of.stored) {
		return r.value(t, of)
	}
	value, err := r.follow(of, 0)
	if errors.Is(err, errPostponed) {
		header, size := r.Header(key)
		return slices.Concat(header, make([]byte, size-len(header)))
	}
	if err != nil {
		r.Fail(err)
	}
	return value
}

// follow returns the value that a row of the file points to. If its record is damaged and has no whole spare, follow heals
// it if wait permits, and otherwise sets r.lacks. Errors: Corrupt (with errPostponed if it may be healed), Internal.
func (r *rows) follow(of row, wait time.Duration) ([]byte, error) {
	const t = statemachine.TableMail
	if r.err != nil {
		return nil, r.err
	}
	value, err := r.files.value(t, of.key, of.stored)
	if r.store == nil || !errors.Is(err, fault.Corrupt) {
		return value, err
	}
	at, ok := pointerIn(t, of.key, of.stored)
	if !ok {
		return nil, err
	}
	r.store.suspect(at.segment)
	damaged := &record{key: bytes.Clone(of.key), stored: bytes.Clone(of.stored), at: at}
	if spare := spareOf(r.tx, of.key); damaged.matches(spare) {
		return verifyChecksum(t, of.key, spare)
	}
	if wait == 0 {
		r.lacks = cmp.Or(r.lacks, damaged)
		return nil, errors.Join(err, errPostponed)
	}
	r.files.close() // its buffer has the damage
	files := r.store.resolver(r.tx, wait)
	defer files.close()
	return files.value(t, of.key, of.stored)
}

// resolver returns a resolver for the pointers of a tree, which heals the damage that it meets.
func (s *Store) resolver(tx *bbolt.Tx, wait time.Duration) resolver {
	return resolver{segments: &s.segments, heal: func(key []byte, at pointer) error {
		defer s.suspect(at.segment)
		records, err := s.damagedFrom(tx, key, at.segment)
		if err == nil {
			_, err = s.heal(records, wait)
		}
		return err
	}}
}

// damagedFrom returns the damaged records of a segment that a reader needs next, from a key on.
func (s *Store) damagedFrom(tx *bbolt.Tx, from []byte, segment uint32) ([]*record, error) {
	size := uint32(0)
	records, err := collectInTree(tx, statemachine.OwnerPrefix(from), func(key []byte, at pointer) bool {
		if !follows(key, from) || at.segment != segment || size > healAhead {
			return false
		}
		size += at.length
		return true
	})
	if err != nil {
		return nil, err
	}
	return s.segments.damaged(records)
}

// follows reports whether a key of a mailbox is from, or a later one of the same namespace.
func follows(key, from []byte) bool {
	return bytes.Compare(key, from) >= 0 && statemachine.NamespaceOf(key) == statemachine.NamespaceOf(from)
}

// healFirst heals a record that a response needs. It returns nil if the store no longer lacks it, and fails the store if
// nobody has it. The caller holds no lock.
func (s *Store) healFirst(needed *record) *fault.Error {
	defer s.segments.pin()()
	var records []*record
	err := guard("read mailbox store", func() error {
		return s.database().view(func(tx *bbolt.Tx) (err error) {
			records, err = s.damagedFrom(tx, needed.key, needed.at.segment)
			return err
		})
	})
	if err != nil {
		return s.fail(err)
	}
	left, postponed := s.heal(records, healWait)
	switch {
	case !slices.ContainsFunc(s.current(left), func(r *record) bool { return r.at == needed.at }):
		return nil
	case postponed != nil:
		return errHealing()
	}
	return s.fail(s.segments.describe([]uint32{needed.at.segment}))
}

// withhold replaces a response that lacks a record. The request has taken effect, and its sender will repeat it.
func (s *Store) withhold(res *statemachine.Result, needed *record) {
	res.Response = s.refusal(errHealing())
	if s.suspects.hurrying.CompareAndSwap(false, true) {
		s.inBackground(func() {
			defer s.suspects.hurrying.Store(false)
			_ = s.healFirst(needed) // the next request tries again
		})
	}
}

// current returns the records that the state still has. Peers rightly lack those that were deleted or changed.
func (s *Store) current(records []*record) []*record {
	if len(records) == 0 {
		return nil
	}
	var kept []*record
	if _, err := s.viewRows(func(now *rows) { kept = now.among(records) }); err != nil {
		return records
	}
	return kept
}

// among returns those of the records that r points to.
func (r *rows) among(records []*record) []*record {
	return slices.DeleteFunc(slices.Clone(records), func(one *record) bool {
		return !bytes.Equal(r.find(statemachine.TableMail, one.key).stored, one.stored)
	})
}
