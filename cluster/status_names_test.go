package cluster

import (
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/plain"
)

func TestStatusSortsNodesByNameAndNumber(t *testing.T) {
	want := []string{"berlin", "node", "node-1", "node-2", "node-2b", "node-10", "node-99999999999999999999", ""}
	var s Status
	for i, name := range slices.Backward(want) {
		s.Nodes = append(s.Nodes, NodeStatus{ID: ident.NodeID{byte(i)}, Name: name})
	}
	s.nameNodes()
	var got []string
	for _, e := range s.Nodes {
		got = append(got, e.Name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNameStandsAloneOnlyIfItMeansOneNode(t *testing.T) {
	nodes := []struct {
		name         string
		state        directory.State
		subject, arg string
	}{
		{"node-3", directory.Alive, "node-3", "node-3"},
		{"node-3", directory.Removed, "node-3 02000000", "02000000"},
		{"a.example.net", directory.Alive, "node a.example.net", "a.example.net"},
		{"twin", directory.Alive, "node twin 04000000", "04000000"},
		{"twin", directory.Dead, "node twin 05000000", "05000000"},
		{"", directory.Alive, "node 06000000", "06000000"},
		{"06000000", directory.Alive, "node 06000000 07000000", "07000000"},
		{"--all", directory.Alive, "node --all 08000000", "08000000"},
		{"x; reboot", directory.Alive, "node x; reboot 09000000", "09000000"},
		{"a\nb", directory.Alive, "node a" + string(plain.Mark) + "b 0a000000", "0a000000"},
	}
	var s Status
	for i, n := range nodes {
		s.Nodes = append(s.Nodes, NodeStatus{ID: ident.NodeID{byte(i + 1)}, Name: n.name, State: n.state})
	}
	s.nameNodes()
	for i, n := range nodes {
		id := ident.NodeID{byte(i + 1)}
		want := Problem{What: n.subject + " is down", Try: "swarmd node show " + n.arg, Node: id}
		if got := s.nodeProblem(id, " is down"); got != want {
			t.Errorf("%q: got %+v, want %+v", n.name, got, want)
		}
	}
}
