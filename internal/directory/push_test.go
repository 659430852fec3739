package directory

import (
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestPushNodes(t *testing.T) {
	// A letter for each node: w has a web endpoint, n has none, and d and r have one but are dead or removed.
	for _, c := range []struct {
		nodes, want string
		pushes      bool
	}{
		{"w", "0", true}, {"nnw", "20", true}, {"nwnw", "13", true}, {"wwww", "012", true}, {"dnnn", "12", true},
		{"rnn", "12", false}, {"nnn", "01", false},
	} {
		d := new(Directory)
		for i, kind := range c.nodes {
			n := Node{ID: ident.NodeID{'0' + byte(i)}, State: map[rune]State{'d': Dead, 'r': Removed}[kind]}
			if kind != 'n' {
				n.ClientAddrs = []string{"wss://chat.example.net"}
			}
			d.Nodes = append(d.Nodes, n)
		}
		got := ""
		for _, n := range d.PushNodes() {
			got += string(n.ID[:1])
		}
		if got != c.want || d.Pushes() != c.pushes {
			t.Errorf("%s: got nodes %s and pushes %v, want %s and %v", c.nodes, got, d.Pushes(), c.want, c.pushes)
		}
	}
}
