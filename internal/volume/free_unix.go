//go:build linux || darwin || freebsd

package volume

import "syscall"

// Free returns how many bytes the owner of dir may still write, and the size of the disk.
func Free(dir string) (free, total uint64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, 0, err
	}
	return uint64(s.Bavail) * uint64(s.Bsize), uint64(s.Blocks) * uint64(s.Bsize), nil
}
