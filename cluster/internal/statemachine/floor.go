package statemachine

import (
	"encoding/binary"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
)

// Floor makes the time of its stamp, in milliseconds, the lowest sequence number of new envelopes.
//
// A swarm that is restored from a copy has forgotten the numbers that it gave out since, and readers whose
// cursors have passed those numbers would never fetch the envelopes that get them again. Numbers grow more
// slowly than the time, so the present time is above all of them.
type Floor struct{ Stamp }

func (c *Floor) command() (commandKind, Stamp) { return kindFloor, c.Stamp }
func (c *Floor) body(*cryptobyte.Builder)      {}

func (v *View) floor() envelope.Seq {
	if p := v.r.Get(TableState, keyFloor); len(p) == 8 {
		return envelope.Seq(binary.BigEndian.Uint64(p))
	}
	return 0
}

func (m *Machine) raiseFloor(c *Floor) {
	floor := max(m.floor(), envelope.Seq(c.Time))
	m.tx.Put(TableState, keyFloor, binary.BigEndian.AppendUint64(nil, uint64(floor)))
}
