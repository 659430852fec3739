//go:build darwin || freebsd

package volume

import "syscall"

func measure(dir string) (free, total uint64, err error) {
	var s syscall.Statfs_t
	err = syscall.Statfs(dir, &s)
	// On FreeBSD, Bavail is negative once root has used its share.
	return uint64(max(s.Bavail, 0)) * uint64(s.Bsize), s.Blocks * uint64(s.Bsize), err
}
