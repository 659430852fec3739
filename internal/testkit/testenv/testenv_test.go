package testenv

import (
	"flag"
	"os"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestLongRunsOnlyOnRequest(t *testing.T) {
	for value, want := range map[string]bool{"": false, "0": false, "1": !testing.Short()} {
		t.Setenv("STARLING_LONG", value)
		ran := false
		t.Run("STARLING_LONG="+value, func(t *testing.T) {
			Long(t)
			ran = true
		})
		if ran != want {
			t.Errorf("STARLING_LONG=%q: got ran %v, want %v", value, ran, want)
		}
	}
}

func TestParseSeed(t *testing.T) {
	for text, want := range map[string]uint64{"": 1, "42": 42, "0": 0, "-1": 0, "x": 0} {
		if got, err := parseSeed(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: got %d, %v, want %d", text, got, err, want)
		}
	}
}

func TestRandFollowsTheSeed(t *testing.T) {
	draw := func(seed string) uint64 {
		t.Setenv("STARLING_SEED", seed)
		return Rand(t).Uint64()
	}
	if first, again, other := draw("7"), draw("7"), draw("8"); first != again || first == other {
		t.Errorf("got %d, %d and %d, want the same number for the same seed only", first, again, other)
	}
}

func TestPropertyTestsRepeatTheirInputs(t *testing.T) {
	if os.Getenv("RAPID_SEED") == "0" {
		t.Skip("RAPID_SEED asks for random seeds")
	}
	draw := func() (all []uint64) {
		rapid.Check(t, func(t *rapid.T) { all = append(all, rapid.Uint64().Draw(t, "n")) })
		return all
	}
	if first, again := draw(), draw(); !slices.Equal(first, again) {
		t.Errorf("two runs drew different inputs with -rapid.seed=%s", flag.Lookup("rapid.seed").Value)
	}
}
