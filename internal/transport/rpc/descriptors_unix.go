//go:build unix

package rpc

import (
	"errors"
	"os"
	"syscall"
)

// Descriptors returns the number of open file descriptors and their limit, or 0 if they are unknown.
func Descriptors() (open, limit int) {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return 0, 0
	}
	files, err := os.ReadDir("/dev/fd")
	if errors.Is(err, syscall.EMFILE) { // no descriptor is left to read the directory
		return int(r.Cur), int(r.Cur)
	}
	return len(files), int(r.Cur)
}
