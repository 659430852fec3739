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
//
// A small set for the sake of zones could put the directory into the hands of one of two operators. That is worse than an
// outage, so neither gets a majority, and if necessary a zone is only denied one too.
func (r Rule) Signers(most int, nodes []Node) []int {
	spare := func(size int) int { return size - directory.Threshold(size) }
	rules := []func(size int) Rule{
		func(size int) Rule { return Rule{spare(size) * r.PerOperator, spare(size) * r.PerZone} },
	}
	if r == (Rule{PerZone: 1}) && (Rule{PerOperator: 1}).Feasible(2, nodes) {
		rules = []func(size int) Rule{
			func(size int) Rule { return Rule{size / 2, spare(size)} },
			func(size int) Rule { return Rule{size / 2, size / 2} },
		}
	}
	for _, rule := range rules {
		for size := most; size >= fewestSigners; size-- {
			if chosen := rule(size).Choose(size, nodes); chosen != nil {
				return chosen
			}
		}
	}
	return nil
}
