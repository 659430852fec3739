package mailstore

import (
	"errors"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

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
