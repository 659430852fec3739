package runtime

// replayTrace sums up all bubbles of the process.
var replayTrace struct {
	inBubble bool
	steps    uint64 // moves of the baton
	upsets   uint64
	hash     uint64
}

// replayRecordStep records that gp has got the baton. The states of the generators stand for all random choices so far.
func replayRecordStep(gp *g) {
	t := &replayTrace
	t.steps++
	t.hash = replayMix(t.hash ^ uint64(gp.startpc))
	t.hash = replayMix(t.hash ^ uint64(gp.bubble.now))
	t.hash = replayMix(t.hash ^ replayScheduleRand.state)
	t.hash = replayMix(t.hash ^ replayProgramRand.state)
	if replaySettings.printSteps {
		function := funcname(findfunc(gp.startpc))
		print("replay: step ", t.steps, " at ", gp.bubble.now, " ", function, " ", hex(t.hash), "\n")
	}
}

// replayPrintTrace is called at the end of a bubble, and when the process crashes.
func replayPrintTrace() {
	t := &replayTrace
	if t.inBubble {
		print("replay: trace ", hex(t.hash), " of ", t.steps, " steps and ", t.upsets, " upsets\n")
	}
}
