package directory

import (
	"cmp"
	"strings"

	"golang.org/x/crypto/cryptobyte"
)

// The default and the highest weight that an operator can configure.
const (
	DefaultWeight = 100
	MaxWeight     = 10_000
)

// Labels are the properties of a node that determine its replicas.
type Labels struct {
	Operator, Zone string
	Weight         uint16 // its capacity relative to the other nodes
}

// Labels returns the node's labels: those that an admin has confirmed, or else those that it declares.
func (n *Node) Labels() Labels { return Labels{Operator: n.Operator, Zone: n.Zone, Weight: n.Weight} }

// SetLabels sets the result of Labels.
func (n *Node) SetLabels(l Labels) { n.Operator, n.Zone, n.Weight = l.Operator, l.Zone, l.Weight }

// IsDefault reports whether l are the labels of a node whose configuration has none.
func (l Labels) IsDefault() bool { return l == Labels{Weight: DefaultWeight} }

// With returns l with those labels of declared that are not defaults.
func (l Labels) With(declared Labels) Labels {
	l.Operator = cmp.Or(declared.Operator, l.Operator)
	l.Zone = cmp.Or(declared.Zone, l.Zone)
	if declared.Weight != DefaultWeight {
		l.Weight = declared.Weight
	}
	return l
}

// Append writes operator[u8] | zone[u8] | weight u16.
func (l *Labels) Append(b *cryptobyte.Builder) {
	addString8(b, l.Operator)
	addString8(b, l.Zone)
	b.AddUint16(l.Weight)
}

// Read decodes the output of Append.
func (l *Labels) Read(s *cryptobyte.String) bool {
	return readString(s, &l.Operator, MaxLabel) && readString(s, &l.Zone, MaxLabel) && s.ReadUint16(&l.Weight)
}

// FoldLabel returns the form in which names of zones or operators are compared. It folds only ASCII, because all
// signers must agree whichever Unicode tables they were built with.
func FoldLabel(name string) string {
	folded := []byte(strings.Trim(name, " \t\r\n"))
	for i, c := range folded {
		if 'A' <= c && c <= 'Z' {
			folded[i] = c - 'A' + 'a'
		}
	}
	return string(folded)
}
