//go:build !unix

package volume

import (
	"os"
	"path/filepath"
	"strings"
)

func sameDevice(a, b string) bool {
	drive := filepath.VolumeName(a)
	return drive != "" && strings.EqualFold(drive, filepath.VolumeName(b))
}

// mapPage checks nothing on this platform.
func mapPage(*os.File) error { return nil }

// IsSparse reports whether much of a file takes no space on its disk. It is false if that is unknown.
func IsSparse(*os.File) bool { return false }

// Owner returns the user and group that own a file, or -1 if the system has none.
func Owner(os.FileInfo) (uid, gid int) { return -1, -1 }
