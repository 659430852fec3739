package testenv

import "math/rand/v2"

// PortOffset returns a random number in [0, n) at which to begin a search for free ports. It does not follow
// Seed, because test binaries that run at the same time must not try the same ports.
func PortOffset(n int) int { return rand.IntN(n) }
