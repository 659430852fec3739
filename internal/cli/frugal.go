package cli

import (
	"runtime/debug"

	"filippo.io/age"
)

// A FrugalIdentity returns the memory of an earlier scrypt to the system before it runs its own. The garbage collector would let
// the heap double first.
type FrugalIdentity struct{ age.Identity }

// Unwrap implements age.Identity.
func (id FrugalIdentity) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	debug.FreeOSMemory()
	return id.Identity.Unwrap(stanzas)
}
