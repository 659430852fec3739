package mailstore

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// Sources says from what a replica can refill an empty store.
type Sources struct {
	Kept     string // the kept snapshot that its log continues; "": none
	Log      bool   // its log, with a snapshot that is not kept here if it needs one
	Replicas bool   // other replicas
}

// Repair prepares the damaged store in dir for another Open.
//
// If the replica can refill the store from its own files, Repair renames the tree to mailboxes.db.damaged, for
// inspection, and Open creates an empty one. If only other replicas have the damaged envelopes, it returns Corrupt.
// If nothing has them, it deletes them and the kept snapshots, and returns their number.
//
// Errors: Corrupt, Internal.
func Repair(dir string, from Sources) (lost int, err error) {
	const op = "repair mailbox store"
	err = checkOutlines(dir, []string{from.Kept}, make(segmentTable), unmetered)
	switch {
	case !errors.Is(err, fault.Corrupt):
	case from.Log:
		err = os.RemoveAll(filepath.Join(dir, outlinesDir))
	case !from.Replicas:
		if lost, err = salvage(dir); !errors.Is(err, fault.Corrupt) {
			return lost, classified(op, err)
		}
		err = nil // the tree is damaged too; one that is restored from the snapshot can be salvaged
	}
	if err != nil {
		return 0, classified(op, err)
	}
	path := filepath.Join(dir, fileName)
	if err := safefile.Rename(path, path+".damaged"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, classified(op, err)
	}
	return 0, nil
}

// salvage empties the damaged segments of the closed store in dir, and returns how many envelopes were unreadable.
func salvage(dir string) (int, error) {
	s, err := openTree(dir, Options{})
	if err != nil {
		return 0, err
	}
	defer s.Crash()
	s.salvaging = true
	damaged := make(map[uint32]bool)
	for id, segment := range s.segments.treeTable() {
		err := s.segments.verify(id, segment.size, unmetered)
		damaged[id] = errors.Is(err, fault.Corrupt)
		if err != nil && !damaged[id] {
			return 0, err
		}
	}
	var lost []statemachine.Lost
	for from := []byte{}; from != nil; {
		if err := s.rewrite(func(e *edits) { from = e.rescue(from, damaged, &lost) }); err != nil {
			return 0, err
		}
	}
	if err := s.rewrite(func(e *edits) { statemachine.New(e).Forget(lost) }); err != nil {
		return 0, err
	}
	return len(lost), s.Prune("")
}

// rescue writes the readable envelopes of damaged segments again, and adds the others to lost. It starts at a key,
// and returns the key at which to continue, or nil at the end.
func (e *edits) rescue(from []byte, damaged map[uint32]bool, lost *[]statemachine.Lost) (next []byte) {
	const t = statemachine.TableMail
	for e.pending.fresh.bytes < maxCopied {
		found := e.seek(t, from)
		if found.key == nil {
			return nil
		}
		from = append(bytes.Clone(found.key), 0)
		if !isPointer(t, found.stored) {
			continue
		}
		p, _ := decodePointer(found.key, found.stored) // openTree has verified it
		if !damaged[p.segment] {
			continue
		}
		switch value, err := e.files.value(t, found.key, found.stored); {
		case err == nil:
			e.Put(t, found.key, value)
		case errors.Is(err, fault.Corrupt):
			*lost = append(*lost, statemachine.Lost{Key: bytes.Clone(found.key), Size: p.valueSize(found.key)})
		default:
			e.Fail(err)
			return nil
		}
	}
	return from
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
