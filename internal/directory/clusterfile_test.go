package directory

import (
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
)

func TestClusterFileNamesNoNodeThatIsGone(t *testing.T) {
	for name, test := range map[string]struct {
		change func(d *Directory)
		want   []string
	}{
		"unchanged":    {func(*Directory) {}, []string{"a:1"}},
		"removed":      {func(d *Directory) { d.Nodes[0].State = Removed }, []string{"b:1"}},
		"not listed":   {func(d *Directory) { d.Nodes = d.Nodes[1:] }, []string{"b:1"}},
		"moved":        {func(d *Directory) { d.Nodes[0].ClientAddrs = []string{"c:1"} }, []string{"c:1", "b:1"}},
		"yet to start": {func(d *Directory) { d.Nodes, d.Swarms = d.Nodes[1:], nil }, []string{"a:1"}},
	} {
		d := &Directory{Swarms: []Swarm{{ID: 1}}, Nodes: []Node{
			{ID: ident.NodeID{1}, State: Alive, ClientAddrs: []string{"a:1"}},
			{ID: ident.NodeID{2}, State: Alive, ClientAddrs: []string{"b:1"}},
		}}
		f := &ClusterFile{Bootstrap: []Bootstrap{{d.Nodes[0].ID, []string{"a:1"}}}}
		test.change(d)
		var got []string
		for _, b := range f.Current(d, ident.NodeID{}).Bootstrap {
			got = append(got, b.ClientAddrs...)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("its only node is %s: got %v, want %v", name, got, test.want)
		}
	}
}
