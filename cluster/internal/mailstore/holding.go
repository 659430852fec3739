package mailstore

import (
	"io"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
)

// Holding returns the slots that the store has. Errors: Corrupt.
func (s *Store) Holding() (h statemachine.Holding, _ error) {
	err := s.view(func(v *statemachine.View) { h = v.Holding() })
	return h, orNil(err)
}

// ReadHolding returns the slots that a snapshot has. It reads only the start of the stream, and so does not verify its
// checksum. Errors: Corrupt, Invalid (ErrNewer).
func ReadHolding(snapshot io.Reader) (h statemachine.Holding, _ error) {
	in, err := snapshotFormat.newReader(snapshot)
	if err != nil {
		return h, err
	}
	for {
		t, key, value, err := in.row()
		if err != nil || t != statemachine.TableState {
			return h, err
		}
		if err := h.AddRow(key, value); err != nil {
			return h, err
		}
	}
}
