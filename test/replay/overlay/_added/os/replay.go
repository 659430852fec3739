package os

import _ "unsafe" // for go:linkname

//go:linkname replayUncovered runtime.replayUncovered
func replayUncovered(action string)
