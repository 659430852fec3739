package main

import (
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
)

func TestNameOfAReplacedNodeMeansItsSuccessor(t *testing.T) {
	old, successor := ident.NodeID{1}, ident.NodeID{2}
	s := &node.Status{Nodes: []node.NodeStatus{
		{ID: old.String(), Name: "node-4", State: "removed"},
		{ID: successor.String(), Name: "node-4", State: "dead"},
	}}
	if got, err := nodesOf(s, []string{"node-4"}); err != nil || got[0] != successor {
		t.Errorf("got %v, %v, want %v", got, err, successor)
	}
	if value, _ := findNode(s, "node-4"); value == nil {
		t.Error("node show does not find a node by its name")
	}
}
