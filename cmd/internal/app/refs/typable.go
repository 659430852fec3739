package refs

import (
	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/text/naming"
)

// maxCompletions limits the completions, because each one is checked against all names.
const maxCompletions = 200

// Completions returns shell completions for the peers whose names have the given prefix. An ambiguous name is
// completed as the ID, with the name as its description.
func Completions(all []client.NamedPeer, begin string) (out []string) {
	called := make([]naming.Called, len(all))
	for i := range all {
		called[i] = all[i].Called
	}
	names := naming.NewIndex(called)
	for i := range all {
		label := all[i].Label()
		if _, ok := cutFold(label, begin); !ok || label == "" || len(out) == maxCompletions {
			continue
		}
		if found := names.Find(label); len(found) != 1 || found[0] != i {
			label = all[i].ID.String() + "\t" + label
		}
		out = append(out, label)
	}
	return out
}
