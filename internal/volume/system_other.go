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
