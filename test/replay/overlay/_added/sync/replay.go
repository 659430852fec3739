package sync

import _ "unsafe" // for go:linkname

//go:linkname replayPoint runtime.replayPoint
func replayPoint()
