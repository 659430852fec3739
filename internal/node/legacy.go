package node

import "strings"

// completeLegacy adds the fields that the status of a node of release 0.6 or earlier lacks. Its problems name nodes by
// their short IDs.
func (s *Status) completeLegacy() {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Arg != "" {
			continue
		}
		n.Arg = n.Short()
		n.DisplayName = n.Title()
		for j, p := range s.Problems {
			if strings.HasPrefix(p.What, "node "+n.Short()) {
				s.Problems[j].Node = n.ID
			}
		}
	}
	s.nameReplicas()
}
