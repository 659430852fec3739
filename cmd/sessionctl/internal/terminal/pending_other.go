//go:build !unix

package terminal

import "io"

// inputPending knows nothing on systems whose consoles do not tell a waiting line from a released key.
func inputPending(io.Reader) (pending, known bool) { return false, false }
