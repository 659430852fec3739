package supervisor

import (
	"io/fs"
	"syscall"
)

// changeTime returns the time of a file's last change, which unlike ModTime shows that cp -p has overwritten it.
func changeTime(info fs.FileInfo) int64 { return info.Sys().(*syscall.Stat_t).Ctim.Nano() }
