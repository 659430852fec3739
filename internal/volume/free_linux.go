package volume

import "syscall"

func measure(dir string) (free, total uint64, err error) {
	var s syscall.Statfs_t
	err = syscall.Statfs(dir, &s)
	free, total = sizesOf(&s)
	return free, total, err
}

// sizesOf converts counts of blocks to bytes. Bsize is only the best size of a transfer, such as 1 MiB with virtiofs.
func sizesOf(s *syscall.Statfs_t) (free, total uint64) {
	return s.Bavail * uint64(s.Frsize), s.Blocks * uint64(s.Frsize)
}
