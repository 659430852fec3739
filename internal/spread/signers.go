package spread

import (
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
)

// fewestSigners is the size of the smallest set of signers that can lose one.
const fewestSigners = 3

// Signers returns the indexes of the largest set, of at most the given size, that can still sign without any one
// operator or zone. It returns nil if the nodes of known domains have no such set.
func Signers(most int, nodes []Node) []int {
	known := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Operator == 0 })
	// Whenever a rule allows a larger set, it allows the smallest.
	rule := slices.IndexFunc(Rules(1), func(r Rule) bool { return r.Choose(fewestSigners, known) != nil })
	for size := most; rule >= 0 && size >= fewestSigners; size-- {
		spare := size - directory.Threshold(size)
		if chosen := Rules(spare)[rule].Choose(size, nodes); chosen != nil {
			return chosen
		}
	}
	return nil
}
