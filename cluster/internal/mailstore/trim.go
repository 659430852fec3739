package mailstore

import (
	"os"

	"go.etcd.io/bbolt"
)

// trimFile cuts off the unused end of a verified file that release 0.5 or earlier grew to 4 GiB on Windows.
func trimFile(path string) error {
	size := int64(fileSize(path))
	if size != 4<<30 {
		return nil
	}
	if err := viewFile(path, func(tx *bbolt.Tx) error {
		size = min(size, tx.Size()+growBy)
		return nil
	}); err != nil {
		return err
	}
	return classified("open mailbox store", os.Truncate(path, size))
}
