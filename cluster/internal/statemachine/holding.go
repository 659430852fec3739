package statemachine

import (
	"bytes"

	"github.com/starling-swarm/starling/internal/ident"
)

// Holding tells which slots a state has in full. The zero value has none.
type Holding struct {
	config   Config
	imported Imported
}

// Holding returns the slots of the state.
func (v *View) Holding() Holding { return Holding{v.config, v.Imported()} }

// AddRow updates h with a row of TableState, for a state that is read as a stream. Errors: Corrupt.
func (h *Holding) AddRow(key, value []byte) error {
	switch {
	case bytes.Equal(key, keyImport):
		h.imported = decodeImported(value)
	case bytes.Equal(key, keyConfig):
		c, err := DecodeCommand(value)
		config, ok := c.(*Config)
		if err != nil || !ok {
			return damaged("configuration", key)
		}
		h.config = *config
	}
	return nil
}

// Version returns the version of the directory that the state follows. Of two states that have a slot, the one with the
// higher version has all writes of the other.
func (h *Holding) Version() uint64 { return h.config.DirectoryVersion }

// Serves reports whether the state accepts writes to a slot. No other swarm does at the same time.
func (h *Holding) Serves(slot ident.Slot) bool { return h.config.Slots.Has(slot) }

// Has reports whether the state serves a slot, or has all the rows with which the slot was frozen.
func (h *Holding) Has(slot ident.Slot) bool {
	m := &h.config.Move
	if !m.Has(slot) {
		return h.Serves(slot)
	}
	return m.Out || h.imported.Done == m.Number
}
