package main

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPrintedCommandNamesTheSameRun(t *testing.T) {
	const name = "TestPairs/recover.lost.A1.away-9d"
	for _, maxUpsets := range []int{allUpsets, 0, 12} {
		r := newRun(test{program{pkg: modelPackage}, name}, 7, time.Minute)
		r.maxUpsets = maxUpsets
		line := r.commandLine("play")
		got, err := parseOptions("play", strings.Fields(strings.TrimPrefix(line, "go run ./test/replay play")))
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if got.seed != r.seed || got.maxUpsets != maxUpsets || !slices.Equal(got.args, []string{"./test/model", name}) {
			t.Errorf("%s: got %+v, want the options of %+v", line, got, r)
		}
	}
}
