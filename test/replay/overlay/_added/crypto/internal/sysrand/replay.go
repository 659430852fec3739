package sysrand

import _ "unsafe" // for go:linkname

//go:linkname replayRand runtime.replayRand
func replayRand() uint64
