package volume

import (
	"os"

	"golang.org/x/sys/unix"
)

// DropCache asks the system to serve the next reads of a synced file from the disk.
func DropCache(f *os.File) {
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // it is only advice
}
