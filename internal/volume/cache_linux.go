package volume

import (
	"os"

	"golang.org/x/sys/unix"
)

// DropCache asks the system to serve the next reads of a synced file from the disk.
func DropCache(f *os.File) {
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) // it is only advice
}

// Reclaim returns once the blocks of the files that were deleted on the disk of dir can be used again. Btrfs otherwise frees them
// only with its next commit.
func Reclaim(dir string) {
	if f, err := os.Open(dir); err == nil {
		_ = unix.Syncfs(int(f.Fd())) // the caller's next write reports a full disk
		_ = f.Close()
	}
}
