package main

import (
	"strings"
	"testing"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
)

func TestRemovalSaysWhatTheRemainingCopyLacks(t *testing.T) {
	stays, leaves := ident.NodeID{1}, ident.NodeID{2}
	p := &cluster.RemovalPlan{NodesBefore: 2, NodesAfter: 1, Copies: 1,
		Staying: []cluster.StayingReplica{{Swarm: 1, Node: stays, State: cluster.StayingIncomplete, MissingBytes: 32 << 20}}}
	for lost, want := range map[bool]string{false: "The removal waits", true: "they are lost"} {
		got := strings.Join(consequences(new(node.Status), cluster.Removal{Nodes: []ident.NodeID{leaves}, Lost: lost}, p), "\n")
		if !strings.Contains(got, want) || !strings.Contains(got, "up to 32 MiB") || strings.Contains(got, "No mail is lost") {
			t.Errorf("lost %t: got %q, want the size and %q", lost, got, want)
		}
	}
}
