package mailstore

import (
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"path/filepath"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// Upgrade copies the store of schema 1 in the directory from into a new store in the directory to. It does
// not change from. Errors: Corrupt (from is damaged or missing; the new store is empty), Internal.
func Upgrade(from, to string) error {
	s, err := Open(to, Options{})
	if err != nil {
		return err
	}
	r, w := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		w.CloseWithError(viewFile(filepath.Join(from, fileName), func(tx *bbolt.Tx) error {
			return writeSchema1(tx, w)
		}))
	}()
	err = s.Restore(r)
	_ = r.Close() // ends the writer if Restore failed first
	<-written
	return errors.Join(err, s.Close())
}

// writeSchema1 writes a store of schema 1 as a snapshot of version 1, which Restore converts.
func writeSchema1(tx *bbolt.Tx, w io.Writer) error {
	version, err := metaRow(tx, keySchema, 2)
	if err != nil {
		return err
	}
	if found := binary.BigEndian.Uint16(version); found != 1 {
		return fault.New(fault.Corrupt, "upgrade mailbox store", "schema %d, want 1", found)
	}
	applied, err := metaRow(tx, keyApplied, 16)
	if err != nil {
		return err
	}
	at := position{index: binary.BigEndian.Uint64(applied), term: binary.BigEndian.Uint64(applied[8:])}
	first := snapshotFormat
	first.version = 1
	return first.writeTables(w, tx, at, statemachine.TableGroupKey+1, verifyChecksum)
}

// maxUpgraded limits the bytes of TableOwn in a snapshot of version 1: about a million mailboxes.
const maxUpgraded = 256 << 20

// eachUpgraded calls row with each row of a snapshot as the current version has it, in order. In version 1 the keys
// of TableOwn have another order, so that table is sorted in memory.
func (i *streamReader) eachUpgraded(row rowFunc) error {
	own, size := make(map[string][]byte), 0
	for {
		t, key, value, err := i.row()
		if err != nil {
			return err
		}
		if i.format.version == 1 {
			key, value = statemachine.UpgradeRow(t, key, value)
		}
		if i.format.version == 1 && t == statemachine.TableOwn {
			own[string(key)] = value
			size += len(key) + len(value)
			if size > maxUpgraded {
				return damagedStream("has more than %d bytes of mailboxes", maxUpgraded)
			}
			continue
		}
		if len(own) > 0 {
			for _, key := range slices.Sorted(maps.Keys(own)) {
				if err := row(statemachine.TableOwn, []byte(key), own[key]); err != nil {
					return err
				}
			}
			clear(own)
		}
		if t == 0 {
			return nil
		}
		if err := row(t, key, value); err != nil {
			return err
		}
	}
}
