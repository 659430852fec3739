//go:build !unix

package terminal

// watchSize does nothing on systems without a signal for size changes.
func watchSize(func()) (stop func()) { return func() {} }
