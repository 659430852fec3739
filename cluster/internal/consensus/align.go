package consensus

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// At the boundary between log and snapshot, hashicorp/raft can loop forever: it forgets the term of a
// snapshot's last entry once the log after it is not empty. A follower that stored the first entries after a
// snapshot, but whose acknowledgement was lost, is asked for the preceding entry. It does not find that in
// its log and rejects the append, so the leader resends the snapshot and asks again. The same happens to a
// follower whose log diverges from the leader's after the snapshot. Two rules prevent this:
//
//  - the log reports the true term of a snapshot's last entry, although the entry itself is gone;
//  - after a snapshot is installed, the log holds nothing that contradicts it.

// pointOnly is the type of a placeholder entry that has only an index and a term. Raft needs no more; if it
// ever applied such an entry, it would stop at the unknown type.
const pointOnly raft.LogType = 255

// maxPoints limits the placeholders: one for each retained snapshot, and one for a snapshot just reaped.
const maxPoints = retainedSnapshots + 1

// addPoint adds a placeholder for a snapshot's last entry. Index 1 is skipped: a leader that sends the log
// from its beginning does not check the preceding entry, and must find that its first entry is missing.
func (s *logStore) addPoint(index, term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.covered = max(s.covered, index)
	if index <= 1 {
		return
	}
	s.points[index] = term
	for len(s.points) > maxPoints {
		oldest := index
		for i := range s.points {
			oldest = min(oldest, i)
		}
		delete(s.points, oldest)
	}
}

// align makes the log consistent with a snapshot whose last entry has the given index and term. It deletes
// the entries up to that index unless the log has that exact entry, in which case Raft's log matching
// property makes all earlier ones correct too.
//
// If the log ends with a different entry at exactly this index, a running Raft would keep comparing with its
// cached copy of that entry. The replica then stops, and is consistent when it is reopened.
func (s *logStore) align(index, term uint64) error {
	first, err := s.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.LastIndex()
	if err != nil || last == 0 || index < first {
		return err
	}
	var entry raft.Log
	if index <= last {
		if err := s.read(index, &entry); err != nil {
			return err
		}
		if entry.Term == term {
			return nil
		}
	}
	through := min(index, last)
	s.mu.Lock()
	s.cache.dropThrough(through)
	running := !s.reading
	s.mu.Unlock()
	if err := s.truncate(first, through); err != nil {
		return err
	}
	if running && index == last {
		err := fmt.Errorf("log ended in entry %d of term %d, installed snapshot has it of term %d: "+
			"open the replica again", index, entry.Term, term)
		s.fail(err)
		return err
	}
	return nil
}
