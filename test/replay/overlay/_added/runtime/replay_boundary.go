package runtime

import _ "unsafe" // for go:linkname

// replayInitialized is set once all packages are initialized.
var replayInitialized bool

// replayUncovered ends a test that does something whose timing no seed can fix.
//
//go:linkname replayUncovered
func replayUncovered(action string) {
	if !replayInitialized {
		// This is not the test. A dependency of raft-wal opens a socket for systemd's journal, which no test uses.
		return
	}
	print("replay: not covered: the test ", action, "\n")
	exit(2)
}
