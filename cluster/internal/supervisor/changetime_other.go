//go:build !linux

package supervisor

import "io/fs"

func changeTime(fs.FileInfo) int64 { return 0 }
