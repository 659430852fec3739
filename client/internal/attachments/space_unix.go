//go:build linux || darwin || freebsd

package attachments

import "syscall"

// diskSpace returns how many bytes the owner of dir may still write, and the size of its disk.
func diskSpace(dir string) (free, total int64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, 0, err
	}
	return int64(s.Bavail) * int64(s.Bsize), int64(s.Blocks) * int64(s.Bsize), nil
}
