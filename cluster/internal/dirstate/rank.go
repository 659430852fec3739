package dirstate

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"math/bits"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

const labelPlace = "starling/v1/placement\x00"

// compareRank orders two nodes for a swarm, best first: by -log(u)/weight, where u in (0,1) is a hash of
// swarm and node, so that a node is first with a probability in proportion to its weight.
func compareRank(swarm ident.SwarmID, a, b *directory.Node) int {
	ah, al := bits.Mul64(negLog2(swarm, a.ID), uint64(weight(b)))
	bh, bl := bits.Mul64(negLog2(swarm, b.ID), uint64(weight(a)))
	switch {
	case ah != bh:
		return cmpUint(ah, bh)
	case al != bl:
		return cmpUint(al, bl)
	}
	return bytes.Compare(a.ID[:], b.ID[:])
}

func cmpUint(a, b uint64) int {
	if a < b {
		return -1
	}
	return 1
}

// negLog2 returns -log2(u) with 32 binary digits, for u = (h+1) / 2^64 and h a hash of swarm and node.
func negLog2(swarm ident.SwarmID, node ident.NodeID) uint64 {
	b := append([]byte(labelPlace), node[:]...)
	sum := sha256.Sum256(binary.BigEndian.AppendUint32(b, uint32(swarm)))
	h := binary.BigEndian.Uint64(sum[:])
	if h == 1<<64-1 {
		return 0
	}
	h++
	whole := 63 - bits.LeadingZeros64(h)
	x := h << (63 - whole) // in [2^63, 2^64): the mantissa
	var frac uint64
	for range 32 {
		hi, _ := bits.Mul64(x, x) // the square, in [2^62, 2^64) of 2^64ths
		frac <<= 1
		if hi>>63 == 1 {
			frac |= 1
			x = hi
		} else {
			x = hi << 1
		}
	}
	return 64<<32 - (uint64(whole)<<32 | frac)
}
