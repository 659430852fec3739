package wire

import "strings"

// markIncomplete sets Incomplete in a status from release 0.6, which reports a repair only in words.
func markIncomplete(s *NodeStatus) {
	for _, problem := range s.Problems {
		subject, _, repairs := strings.Cut(problem, ": damaged or missing segments are being repaired")
		for i := range s.Groups {
			if g := &s.Groups[i]; repairs && subject == "swarm "+g.Group.String() {
				g.Incomplete = true
			}
		}
	}
}
