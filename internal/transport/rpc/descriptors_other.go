//go:build !unix

package rpc

// Descriptors returns zeros: this platform does not report them.
func Descriptors() (open, limit int) { return 0, 0 }
