package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// modelStall is the longest stall. It is far below the time that the oracle allows.
const modelStall = time.Second

// Some races need many upsets and others few, so each seed chooses among these odds.
var upsetOdds = []int{4, 8, 16, 32, 64}

// notProduct lists the parts of paths in the module that are never upset. With recentlog.go, logging would change a run.
var notProduct = []string{"_test.go", "/internal/lab/memnet/", "/internal/testkit/", "/clustertest/", "/recentlog.go"}

// upsetEnvironment chooses where, how often and for how long the run's goroutines are held back.
func (r run) upsetEnvironment() []string {
	// A generator keeps these choices independent of the model's, which uses the remainders of the seed.
	choice := rand.New(rand.NewPCG(r.seed, 0))
	env := []string{
		"REPLAY_PRODUCT=" + module + "/",
		"REPLAY_IGNORED=" + strings.Join(notProduct, ","),
		fmt.Sprint("REPLAY_ODDS=", upsetOdds[choice.IntN(len(upsetOdds))]),
	}
	if toleratesStalls(r.test) {
		return append(env, fmt.Sprint("REPLAY_STALL=", modelStall.Nanoseconds()))
	}
	// Nested delays are long without taking time. Some seeds do without, to resume goroutines in other orders.
	if choice.IntN(4) > 0 {
		env = append(env, "REPLAY_NESTED=1")
	}
	return env
}
