package runtime

import "unsafe"

const (
	// replayStackDepth is the number of callers that distinguish the sites of upsets.
	replayStackDepth = 5

	// A site's first visit stalls about replayStallRarity times less often than it is delayed.
	replayStallRarity = 4

	// The bound of a stall is halved fewer than replayStallScales times, so that short stalls are as well covered as long ones.
	replayStallScales = 8
)

// replayPoint is called by the operations on locks and channels. If their caller is in the product, it may upset that
// goroutine: stall it in fake time, or delay it until all others have blocked.
//
//go:linkname replayPoint
//go:noinline
func replayPoint() {
	gp := getg()
	if gp.bubble == nil || !replayHolds(gp) || gp.m.locks != 0 || replaySettings.odds == 0 {
		return
	}
	var frames [1 + replayStackDepth]uintptr
	depth := fpTracebackPCs(unsafe.Pointer(getfp()), frames[:])
	callers := frames[1:depth] // the first frame is the operation itself
	if len(callers) == 0 || !replaySiteOf(callers[:1]).inProduct {
		return
	}
	site := replaySiteOf(callers)
	site.visits++

	stall := replayDrawStall(site)
	if stall == 0 && !replayScheduleRand.oneIn(replaySettings.odds) {
		return
	}
	if replayTrace.upsets == replaySettings.maxUpsets {
		return
	}
	replayTrace.upsets++
	if replayTrace.upsets == replaySettings.maxUpsets {
		replayPrintUpset(gp, stall, callers)
	}
	if stall > 0 {
		timeSleep(int64(stall))
	} else {
		mcall(replayDelay)
	}
}

// replayDrawStall returns the nanoseconds for which to stall, or 0. The chance falls with each visit. Otherwise busy
// sites would get all the stalls, and slow the product until it misses its deadlines.
func replayDrawStall(site *replaySite) uint64 {
	if replaySettings.maxStall == 0 {
		return 0
	}
	if !replayScheduleRand.oneIn(replayStallRarity*replaySettings.odds + site.visits) {
		return 0
	}
	bound := replaySettings.maxStall >> replayScheduleRand.below(replayStallScales)
	return replayScheduleRand.below(bound + 1)
}

func replayPrintUpset(gp *g, stall uint64, callers []uintptr) {
	const bubbleStart = 946684800e9 // 2000-01-01, in nanoseconds
	print("replay: upset ", replayTrace.upsets, ", after ", (gp.bubble.now-bubbleStart)/1e6, " ms of fake time, ")
	if stall > 0 {
		print("stalls a goroutine for ", stall/1e3, " µs at\n")
	} else {
		print("lets all other goroutines go first at\n")
	}
	for _, pc := range callers {
		file, line := funcline(findfunc(pc), pc-1) // pc is the instruction after the call
		print("replay:     ", file, ":", line, "\n")
	}
}
