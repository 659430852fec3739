//go:build unix

package volume

import (
	"os"
	"syscall"
)

func sameDevice(a, b string) bool {
	var statA, statB syscall.Stat_t
	return syscall.Stat(a, &statA) == nil && syscall.Stat(b, &statB) == nil && statA.Dev == statB.Dev
}

// IsSparse reports whether much of a file takes no space on its disk. It is false if that is unknown.
func IsSparse(f *os.File) bool {
	const blockSize = 512 // of Stat_t.Blocks, on any disk
	var s syscall.Stat_t
	return syscall.Fstat(int(f.Fd()), &s) == nil && s.Blocks*blockSize < s.Size/2
}

// Owner returns the user and group that own a file, or -1 if the system has none.
func Owner(info os.FileInfo) (uid, gid int) {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(s.Uid), int(s.Gid)
	}
	return -1, -1
}

// mapPage maps the start of f as bbolt does.
func mapPage(f *os.File) error {
	page, err := syscall.Mmap(int(f.Fd()), 0, os.Getpagesize(), syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		return err
	}
	return syscall.Munmap(page)
}
