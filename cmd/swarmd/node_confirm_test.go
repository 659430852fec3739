package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
)

func TestConfirmAsksOnlyAboutValuesFromNodes(t *testing.T) {
	s := &node.Status{Nodes: []node.NodeStatus{
		{ID: ident.NodeID{1}.String(), Name: "known", Operator: "Ann", Zone: "oslo",
			NodePlacement: node.NodePlacement{Weight: 200, Confirmed: true, DiskWeight: 30}},
		{ID: ident.NodeID{2}.String(), Name: "claims",
			NodePlacement: node.NodePlacement{Proposed: &node.Labels{Operator: "x\x1b[2J", Zone: "moon", Weight: 60000}}},
		{ID: ident.NodeID{3}.String(), Name: "silent", NodePlacement: node.NodePlacement{Proposed: &node.Labels{Weight: 100}}},
	}}
	for typed, want := range map[string]string{
		"known --zone rome":   "operator Ann, zone rome, weight 200; asks: false",
		"known --weight disk": "weight 30 (for 0 B); asks: true",
		"known --weight 0":    "weight 0, want 1 to 10000",
		"known --weight 1TB":  `weight "1TB", want a number`,
		"claims":              `operator "x\x1b[2J", zone moon, weight 10000; asks: true`,
		"claims --operator ANN --zone oslo --weight 100": "operator Ann, zone oslo, weight 100; asks: false",
		"silent --operator ben":                          "operator ben, zone -, weight 100; asks: false",
		"silent --zone " + strings.Repeat("z", 65):       "has 65 bytes",
	} {
		var v confirmVerb
		cmd := new(cobra.Command)
		v.given.add(cmd, "")
		if err := cmd.ParseFlags(strings.Fields(typed)); err != nil {
			t.Fatal(err)
		}
		plan, err := v.plan(s, cmd.Flags().Args())
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%s; asks: %t", plan[0].line, plan[0].claimed)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", typed, got, want)
		}
	}
}
