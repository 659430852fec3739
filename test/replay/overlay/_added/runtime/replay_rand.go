package runtime

import _ "unsafe" // for go:linkname

// A replayGenerator is a pseudorandom generator in the manner of SplitMix64.
type replayGenerator struct {
	state uint64
}

// There are two generators, so that drawing more random bytes does not by itself change the schedule.
var (
	replayScheduleRand replayGenerator // the order of goroutines, select cases and timers, and the upsets
	replayProgramRand  replayGenerator // math/rand, crypto/rand and the names of temporary files
)

func (r *replayGenerator) next() uint64 {
	r.state += 0x9e3779b97f4a7c15
	return replayMix(r.state)
}

func (r *replayGenerator) below(n uint64) uint64 {
	return r.next() % n
}

func (r *replayGenerator) oneIn(n uint64) bool {
	return r.below(n) == 0
}

// replayMix is a permutation in which each bit of the result depends on all bits of x.
//
//go:nosplit
func replayMix(x uint64) uint64 {
	x ^= x >> 32
	x *= 0x9e3779b97f4a7c15
	x ^= x >> 29
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 32
	return x
}

// replayRand is the source of all random numbers that the program asks for.
//
//go:linkname replayRand
func replayRand() uint64 {
	return replayProgramRand.next()
}

// replayOrder orders the cases of a select, and timers of the same instant.
func replayOrder() uint32 {
	if getg().bubble == nil {
		// Goroutines outside the bubble run at any time, so they must not advance its generator.
		return cheaprand()
	}
	return uint32(replayScheduleRand.next())
}

// replayHashSeed seeds hash tables and their iteration. It advances no generator, because the number of calls depends on
// escape analysis, on the garbage collector and on logging.
//
//go:nosplit
func replayHashSeed() uint64 {
	const notZero = 1 << 63 // hash/maphash draws until it gets another value than zero
	return replayMix(replaySettings.seed+replayMix(replayTrace.steps)) | notZero
}
