package refs

import (
	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/naming"
)

// maxCompletions is how many names a shell is offered: what to type is looked for in all names, for each.
const maxCompletions = 200

// Completions returns what to type for those whose name begins with begin, as a shell completes it: the name if
// it means nobody else, otherwise the ID, with the name as its description.
func Completions(all []client.NamedPeer, begin string) (out []string) {
	called := make([]naming.Called, len(all))
	for i := range all {
		called[i] = all[i].Called
	}
	for i := range all {
		label := all[i].Label()
		if _, ok := cutFold(label, begin); !ok || label == "" || len(out) == maxCompletions {
			continue
		}
		if found := naming.Find(label, called); len(found) != 1 || found[0] != i {
			label = all[i].ID.String() + "\t" + label
		}
		out = append(out, label)
	}
	return out
}
