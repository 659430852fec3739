package e2e

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// deck deals the faults of a chaos run in random order, each one once before any is repeated. Independent
// draws would leave out some kinds in most runs of a few minutes.
type deck struct {
	all   []harm
	rng   *rand.Rand
	left  []harm
	dealt int
}

// complete reports whether every fault has been dealt.
func (d *deck) complete() bool { return d.dealt >= len(d.all) }

// deal returns the one or two faults of a round. At most one of them destroys data.
func (d *deck) deal() (round []harm) {
	for range 1 + d.rng.IntN(2) {
		if len(d.left) == 0 {
			d.left = slices.Clone(d.all)
			d.rng.Shuffle(len(d.left), func(i, j int) { d.left[i], d.left[j] = d.left[j], d.left[i] })
		}
		if len(round) > 0 && round[0].loses && d.left[0].loses {
			break
		}
		round, d.left = append(round, d.left[0]), d.left[1:]
		d.dealt++
	}
	return round
}

func TestChaosDrawsEveryFault(t *testing.T) {
	for _, all := range [][]harm{harms, slices.Concat(harms, diskHarms)} {
		pairs := 0
		for seed := range uint64(1000) {
			d := &deck{all: all, rng: rand.New(rand.NewPCG(seed, 0))}
			seen := map[string]bool{}
			for rounds := 1; !d.complete(); rounds++ {
				round := d.deal()
				if rounds > len(all) || len(round) == 2 && round[0].loses && round[1].loses {
					t.Fatalf("seed %d, round %d: got %v, want at most %d rounds with one loss of data each",
						seed, rounds, round, len(all))
				}
				pairs += len(round) - 1
				for _, h := range round {
					seen[h.name] = true
				}
			}
			if len(seen) != len(all) {
				t.Fatalf("seed %d: got %d kinds of fault, want all %d: %v", seed, len(seen), len(all), seen)
			}
		}
		if pairs == 0 {
			t.Error("no round has two faults")
		}
	}
}
