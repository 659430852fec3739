package cluster

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// nameNodes sets each node's Arg and DisplayName, and sorts the nodes by name. A node chooses its own name, so the
// name stands alone only if it can be typed and means no other node.
func (s *Status) nameNodes() {
	for i := range s.Nodes {
		e := &s.Nodes[i]
		if s.nameIdentifies(e) {
			e.Arg = e.Name
			e.DisplayName = e.Name
		} else {
			e.Arg = e.ID.Short()
			e.DisplayName = strings.TrimSpace(plain.Line(e.Name) + " " + e.ID.Short())
		}
	}
	slices.SortStableFunc(s.Nodes, func(a, b NodeStatus) int { return compareNames(a.Name, b.Name) })
}

// plainWord matches the names that need no quoting in a shell, and are no flags.
var plainWord = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// nameIdentifies reports whether e's name selects e, and only e, in a command.
func (s *Status) nameIdentifies(e *NodeStatus) bool {
	if !plainWord.MatchString(e.Name) {
		return false
	}
	for _, other := range s.Nodes {
		if other.ID == e.ID {
			continue
		}
		if strings.HasPrefix(e.Name, other.ID.Short()) {
			return false
		}
		// A node inherits the name of the removed node that it replaces.
		inherited := other.State == directory.Removed && e.State != directory.Removed
		if other.Name == e.Name && !inherited {
			return false
		}
	}
	return true
}

// nameParts matches the numbers in a name, and the text between them.
var nameParts = regexp.MustCompile(`[0-9]+|[^0-9]+`)

// compareNames orders names with their numbers by value, so that node-2 precedes node-10. The empty name is last.
func compareNames(a, b string) int {
	if a == "" || b == "" {
		return cmp.Compare(len(b), len(a))
	}
	return slices.CompareFunc(nameParts.FindAllString(a, -1), nameParts.FindAllString(b, -1), func(x, y string) int {
		if isNumber(x) && isNumber(y) {
			x = strings.TrimLeft(x, "0")
			y = strings.TrimLeft(y, "0")
			return cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y))
		}
		return strings.Compare(x, y)
	})
}

func isNumber(part string) bool { return '0' <= part[0] && part[0] <= '9' }

// position returns a node's index in s.Nodes, or their number if it is not listed.
func (s *Status) position(id ident.NodeID) int {
	if i := slices.IndexFunc(s.Nodes, func(e NodeStatus) bool { return e.ID == id }); i >= 0 {
		return i
	}
	return len(s.Nodes)
}

// inOrder returns ids in the order of s.Nodes.
func (s *Status) inOrder(ids []ident.NodeID) []ident.NodeID {
	ids = slices.Clone(ids)
	slices.SortStableFunc(ids, func(a, b ident.NodeID) int { return cmp.Compare(s.position(a), s.position(b)) })
	return ids
}

// compareWeakPoints puts single nodes in the order of s.Nodes, after zones and operators.
func (s *Status) compareWeakPoints(a, b WeakPoint) int {
	rank := func(w WeakPoint) int {
		if w.Kind != NodeDomain {
			return -1
		}
		return s.position(w.Nodes[0])
	}
	return cmp.Compare(rank(a), rank(b))
}

// node returns a node's entry. A node that is not listed is named by its ID.
func (s *Status) node(id ident.NodeID) NodeStatus {
	if i := s.position(id); i < len(s.Nodes) {
		return s.Nodes[i]
	}
	return NodeStatus{ID: id, Arg: id.Short(), DisplayName: id.Short()}
}

// subject names a node in a sentence: "node berlin", but "node-3".
func (s *Status) subject(id ident.NodeID) string {
	name := s.node(id).DisplayName
	if strings.HasPrefix(name, "node") {
		return name
	}
	return "node " + name
}

// nodeProblem returns a problem of one node. predicate follows the node's name, and begins with a space or a colon.
func (s *Status) nodeProblem(id ident.NodeID, predicate string) Problem {
	return Problem{What: s.subject(id) + predicate, Try: "swarmd node show " + s.node(id).Arg, Node: id}
}
