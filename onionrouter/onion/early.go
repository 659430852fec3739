package onion

import (
	"bytes"
	"crypto/hkdf"
	"crypto/sha256"
)

// Early cells follow the create packet without waiting for the CREATED. Their keys come from the HPKE export alone, so they
// have forward secrecy only once the hops have erased their onion keys. The ordinary forward keys continue their counter,
// so a missing early cell ends the circuit like any other.

func newEarlyChain(export []byte, hop int) *chain {
	key, err := hkdf.Expand(sha256.New, export, labelEarly, 32)
	if err != nil {
		panic(err) // 32 bytes can always be expanded
	}
	return newChain(key, forward, hop)
}

// Early returns the end that seals early cells, or nil unless Params.Early was set. It can seal up to MaxEarly cells,
// all for the storage node and before the call of Finish, and opens none.
func (p *Pending) Early() *Circuit { return p.early }

// prepareEarly derives the keys of early cells.
func (p *Pending) prepareEarly() {
	p.early = &Circuit{Tag: p.Tag, Class: p.class}
	for i := range p.hops {
		p.early.hops[i].fwd = newEarlyChain(p.hops[i].export, i+1)
	}
}

// openForward opens a layer in place, and reports whether it is an early one. The first ordinary layer ends the early cells.
func (h *Hop) openForward(layer []byte) (plain []byte, early, ok bool) {
	if h.earlyLeft > 0 {
		// A failed attempt would erase the layer.
		if plain, ok := h.early.open(bytes.Clone(layer), nil); ok {
			h.earlyLeft--
			h.fwd.count++
			return layer[:copy(layer, plain)], true, true
		}
	}
	h.early, h.earlyLeft = nil, 0
	plain, ok = h.fwd.open(layer, nil)
	return plain, false, ok
}
