//go:build unix

package terminal

import (
	"io"

	"golang.org/x/sys/unix"
)

// pasteGapMS is the longest pause between the lines of a paste.
const pasteGapMS = 100

// inputPending reports whether a terminal has another line to read, and whether that can be known.
func inputPending(in io.Reader) (pending, known bool) {
	f, ok := in.(interface{ Fd() uintptr })
	if !ok {
		return false, false
	}
	for {
		var readable unix.FdSet // poll does not work on the terminals of macOS
		readable.Set(int(f.Fd()))
		timeout := unix.NsecToTimeval(pasteGapMS * 1e6)
		n, err := unix.Select(int(f.Fd())+1, &readable, nil, nil, &timeout)
		if err != unix.EINTR {
			return n > 0, err == nil
		}
	}
}
