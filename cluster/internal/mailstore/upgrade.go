package mailstore

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/fault"
)

// CheckFormat refuses a store in dir that a newer release wrote. It changes nothing, and leaves damage for
// Open to find. Errors: Invalid (fault.ErrNewer).
func CheckFormat(dir string) error { return checkFormat(filepath.Join(dir, fileName)) }

func checkFormat(path string) error {
	if err := viewFile(path, checkSchema); errors.Is(err, fault.ErrNewer) {
		return err
	}
	return nil
}

// viewFile calls fn in a read transaction on a file that no process has open for writing.
func viewFile(path string, fn func(*bbolt.Tx) error) error {
	if size := fileSize(path); size < uint64(2*os.Getpagesize()) {
		return fault.New(fault.Corrupt, "open mailbox store", "%s has %d bytes", path, size)
	}
	d, err := openBolt(path, os.O_RDONLY, nil)
	if err != nil {
		return err
	}
	return errors.Join(guard("read mailbox store", func() error { return d.view(fn) }), d.Close())
}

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
			return writeLegacy(tx, w)
		}))
	}()
	err = s.Restore(r)
	_ = r.Close() // ends the writer if Restore failed first
	<-written
	return errors.Join(err, s.Close())
}

// writeLegacy writes a store of schema 1 as a snapshot of version 1, which Restore converts.
func writeLegacy(tx *bbolt.Tx, w io.Writer) error {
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
	out := &snapshotWriter{w: bufio.NewWriterSize(w, 64<<10), sum: sha256.New()}
	out.write([]byte(snapshotMagic), []byte{1}, applied)
	return out.tables(tx, statemachine.TableGroupKey+1, verifyChecksum)
}
