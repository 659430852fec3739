package mailstore

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// Fork is a private copy of a store's state that needs no disk space: a read transaction, with a memtable over it. The
// store cannot close until the Fork is released. It is for one goroutine at a time.
type Fork struct {
	store   *Store
	tx      *bbolt.Tx
	unpin   func()
	pending pending
	lost    []*record // damaged, and not to be had from a peer
}

// Fork returns a copy of the state on disk. The log has the entries after it. An incomplete store first reads all its
// segments and fetches what its peers can supply, and Persist leaves out the rest. Errors: Unavailable (closed), Corrupt,
// Internal.
func (s *Store) Fork() (*Fork, error) {
	lost, err := s.unobtainable()
	if err != nil {
		return nil, err
	}
	f := &Fork{store: s, unpin: s.segments.pin(), lost: lost}
	err = guard("read mailbox store", func() (err error) {
		if f.tx, err = s.database().begin(false); err != nil {
			return err
		}
		at, err := readApplied(f.tx)
		f.pending.renew(at)
		return err
	})
	if err != nil {
		f.Release()
		return nil, s.fail(err)
	}
	return f, nil
}

// unobtainable returns the records that an incomplete store lacks even after it has asked its peers.
func (s *Store) unobtainable() ([]*record, error) {
	if s.Healing() == "" {
		return nil, nil
	}
	// The suspects are only the damage that has been met so far.
	failing, err := s.segments.failing(s.segments.treeTable(), func(int) error {
		if s.ctx.Err() != nil {
			return errLeaving()
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	_, lost, err := s.healSegments(failing)
	if err != nil && !errors.Is(err, errPostponed) {
		return nil, s.fail(err)
	}
	return slices.DeleteFunc(lost, func(r *record) bool { return r.matches(r.spare) }), nil
}

// Release frees the copy.
func (f *Fork) Release() {
	if f.tx != nil {
		_ = f.tx.Rollback() // loses nothing for a read transaction
	}
	f.unpin()
}

// Context ends when the store is about to close. The Fork should then be released.
func (f *Fork) Context() context.Context { return f.store.ctx }

// Applied returns the last entry in the copy.
func (f *Fork) Applied() (index, term uint64) {
	return f.pending.fresh.at.index, f.pending.fresh.at.term
}

func (f *Fork) withRows(fn func(*rows)) error {
	err := guard("read mailbox store", func() error {
		r := &rows{tx: f.tx, pending: &f.pending, files: resolver{segments: &f.store.segments}, store: f.store, wait: unhurried}
		defer r.files.close()
		fn(r)
		return r.err
	})
	if errors.Is(err, errPostponed) { // the store is incomplete now, so the next Fork leaves the record out
		return errHealing()
	}
	return err
}

// Apply applies the next entry to the copy. Errors: Unavailable (it has found damage), Corrupt, Internal.
func (f *Fork) Apply(e Batch) error {
	return f.withRows(func(r *rows) {
		m := statemachine.New(&edits{rows: r})
		for _, c := range e.Commands {
			m.Apply(c, false)
		}
		f.pending.fresh.at = position{index: e.Index, term: e.Term}
	})
}

// Persist is Snapshot.Persist for the copy.
func (f *Fork) Persist(w io.Writer) error {
	buffered := bufio.NewWriterSize(w, streamBuffer)
	index, term := f.Applied()
	out := snapshotFormat.newWriter(buffered, index, term)
	err := f.withRows(func(r *rows) {
		forget(&edits{rows: r}, r.among(f.lost))
		for t := statemachine.Table(1); t < statemachine.TableCount; t++ {
			key, value := r.Next(t, nil)
			for ; key != nil && r.err == nil; key, value = r.Next(t, append(bytes.Clone(key), 0)) {
				r.err = cmp.Or(out.row(t, key, value), f.Context().Err())
			}
		}
	})
	if err != nil {
		return err
	}
	if err := out.end(); err != nil {
		return err
	}
	return buffered.Flush()
}
