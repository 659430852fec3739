package main

import (
	"testing"

	"github.com/starling-swarm/starling/internal/node"
)

func TestFaultsAreDescribed(t *testing.T) {
	for f, want := range map[node.Fault]string{
		{}:                         "has no injected faults",
		{Cut: true}:                "is cut off from the other nodes",
		{DelayMS: 200, Loss: 0.07}: "delays its traffic to other nodes by 200ms and loses 7% of its packets",
		{ClockMS: 90_000}:          "has a clock that is 1m30s ahead",
		{ClockMS: -1000}:           "has a clock that is 1s behind",
	} {
		if got := describeFault(f); got != want {
			t.Errorf("%+v: got %q, want %q", f, got, want)
		}
	}
}
