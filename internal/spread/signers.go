package spread

import (
	"github.com/starling-swarm/starling/internal/directory"
)

// fewestSigners is the size of the smallest set of signers that can lose one.
const fewestSigners = 3

// SignerRule returns the strictest of Rules(1) that the smallest set of signers can obey. Whenever such a rule allows a
// larger set, it allows that one.
func SignerRule(nodes []Node) (Rule, bool) {
	for _, r := range Rules(1) {
		if r.Feasible(fewestSigners, nodes) {
			return r, true
		}
	}
	return Rule{}, false
}

// Signers returns the indexes of the largest set, of at most the given size, that can still sign without any one domain
// that the SignerRule r limits. It returns nil if there is none.
func (r Rule) Signers(most int, nodes []Node) []int {
	for size := most; size >= fewestSigners; size-- {
		spare := size - directory.Threshold(size)
		if chosen := (Rule{spare * r.PerOperator, spare * r.PerZone}).Choose(size, nodes); chosen != nil {
			return chosen
		}
	}
	return nil
}
