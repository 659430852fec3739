//go:build !linux

package volume

import "os"

// DropCache does nothing on this platform.
func DropCache(*os.File) {}

// Reclaim does nothing on this platform.
func Reclaim(string) {}
