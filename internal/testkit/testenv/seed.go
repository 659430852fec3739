package testenv

import (
	"flag"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"

	_ "pgregory.net/rapid" // registers the flag that init sets
)

// defaultSeed makes every plain run of the tests draw the same inputs.
const defaultSeed = 1

// Seed returns the seed of this run: STARLING_SEED, or 1 if that is not set. It panics on a value that is not
// a positive integer, because a mistyped seed would silently fail to repeat a run.
func Seed() uint64 {
	seed, err := parseSeed(os.Getenv("STARLING_SEED"))
	if err != nil {
		panic(err)
	}
	return seed
}

func parseSeed(text string) (uint64, error) {
	if text == "" {
		return defaultSeed, nil
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil || seed == 0 { // rapid takes 0 as a request for a random seed
		return 0, fmt.Errorf("STARLING_SEED: got %q, want a positive integer", text)
	}
	return seed, nil
}

// Rand returns a generator that depends only on Seed and the name of t. It is not safe for concurrent use.
func Rand(t testing.TB) *rand.Rand {
	name := fnv.New64a()
	name.Write([]byte(t.Name()))
	return rand.New(rand.NewPCG(Seed(), name.Sum64()))
}

// init seeds the property tests. RAPID_SEED and -rapid.seed, which is parsed later, take precedence.
func init() {
	if os.Getenv("RAPID_SEED") != "" {
		return
	}
	if err := flag.Set("rapid.seed", strconv.FormatUint(Seed(), 10)); err != nil {
		panic(err)
	}
}
