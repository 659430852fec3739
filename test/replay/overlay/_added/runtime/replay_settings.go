package runtime

import "internal/strconv"

// replaySettings holds the environment variables that the doc comment of package overlay describes.
var replaySettings struct {
	seed       uint64
	odds       uint64
	maxStall   uint64 // in nanoseconds
	maxUpsets  uint64
	nested     bool
	product    string
	ignored    string
	printSteps bool
}

// replayInit runs before the first goroutine starts.
func replayInit() {
	s := &replaySettings
	s.seed = replayNumber("REPLAY_SEED", 0)
	if s.seed == 0 {
		print("replay: REPLAY_SEED is not set; this program has predictable keys, and is only for test/replay\n")
		exit(2)
	}
	s.odds = replayNumber("REPLAY_ODDS", 0)
	s.maxStall = replayNumber("REPLAY_STALL", 0)
	s.maxUpsets = replayNumber("REPLAY_UPSETS", 1<<64-1)
	s.nested = gogetenv("REPLAY_NESTED") == "1"
	s.product = gogetenv("REPLAY_PRODUCT")
	s.ignored = gogetenv("REPLAY_IGNORED")
	s.printSteps = gogetenv("REPLAY_STEPS") == "1"

	replayScheduleRand.state = replayMix(s.seed)
	replayProgramRand.state = replayMix(^s.seed)

	// The owner of a mutex may be stalled, so the clock must advance while others wait for it.
	isIdleInSynctest[waitReasonSyncMutexLock] = true
	isIdleInSynctest[waitReasonSyncRWMutexLock] = true
	isIdleInSynctest[waitReasonSyncRWMutexRLock] = true
}

func replayNumber(variable string, fallback uint64) uint64 {
	text := gogetenv(variable)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		print("replay: ", variable, ": got \"", text, "\", want a number\n")
		exit(2)
	}
	return n
}
