package directory

import (
	"encoding/binary"
	"slices"

	"github.com/starling-swarm/starling/internal/ident"
)

// The signed format has no room for a new field. A directory's Expired, AnnexDigest, Charter and Options therefore travel as the
// first node's Rebuilt entries for the numbers just below protocolGroup, which no Raft group has. Any further field
// that clients do not need belongs in the Annex.

// extension returns those fields as words of 16 bits.
func (d *Directory) extension() (words []uint16) {
	if d.Protocol() >= ExpiredProtocol {
		words = d.Expired.words()
	}
	b := d.Charter[:]
	if d.Protocol() >= PlacementProtocol { // earlier signers would pass on such entries of a node
		b = slices.Concat(d.AnnexDigest[:], b)
	}
	for pair := range slices.Chunk(b, 2) {
		words = append(words, binary.BigEndian.Uint16(pair))
	}
	return append(words, d.Params.Options[:]...)
}

// takeExtension moves the extension from the nodes' entries to its fields. It reports whether only the first has any.
func (d *Directory) takeExtension() bool {
	words := d.extension()
	first := protocolGroup - ident.SwarmID(len(words))
	for i := range d.Nodes {
		n := &d.Nodes[i]
		var own []Rebuilt
		for _, r := range n.Rebuilt {
			switch {
			case r.Group < first || r.Group >= protocolGroup:
				own = append(own, r)
			case i > 0:
				return false
			default:
				words[r.Group-first] = r.Times
			}
		}
		n.Rebuilt = own
	}
	if d.Protocol() >= ExpiredProtocol {
		words = d.Expired.takeWords(words)
	}
	options := len(words) - len(Options{})
	d.Params.Options = Options(words[options:])
	var b []byte
	for _, w := range words[:options] {
		b = binary.BigEndian.AppendUint16(b, w)
	}
	charter := len(b) - len(CharterID{})
	copy(d.AnnexDigest[:], b[:charter])
	d.Charter = CharterID(b[charter:])
	return true
}

// withExtension returns a copy of n that carries words, and no such entries that the node announced itself.
func (n Node) withExtension(words []uint16) *Node {
	first := protocolGroup - ident.SwarmID(len(words))
	n.Rebuilt = slices.DeleteFunc(slices.Clone(n.Rebuilt),
		func(r Rebuilt) bool { return r.Group >= first && r.Group < protocolGroup })
	at := slices.IndexFunc(n.Rebuilt, func(r Rebuilt) bool { return r.Group >= protocolGroup })
	if at < 0 {
		at = len(n.Rebuilt)
	}
	for i, value := range slices.Backward(words) {
		if value != 0 {
			n.Rebuilt = slices.Insert(n.Rebuilt, at, Rebuilt{Group: first + ident.SwarmID(i), Times: value})
		}
	}
	return &n
}
