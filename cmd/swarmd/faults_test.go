package main

import (
	"testing"

	"github.com/starling-swarm/starling/internal/node"
)

func TestFaultsAreDescribed(t *testing.T) {
	for want, f := range map[string]node.Fault{
		"is cut off from peer-1, peer-2":                                         {From: []string{"peer-1", "peer-2"}},
		"has no injected faults":                                                 {},
		"is cut off from the other nodes":                                        {Cut: true},
		"delays its traffic to other nodes by 200ms and loses 7% of its packets": {DelayMS: 200, Loss: 0.07},
		"has a clock that is 1m30s ahead":                                        {ClockMS: 90_000},
		"has a clock that is 1s behind":                                          {ClockMS: -1000},
	} {
		if got := describeFault(f); got != want {
			t.Errorf("%+v: got %q, want %q", f, got, want)
		}
	}
}
