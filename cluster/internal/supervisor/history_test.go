package supervisor

import (
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
)

func TestReceiptsCannotBeForged(t *testing.T) {
	own, other := &Supervisor{meta: new(Meta)}, &Supervisor{meta: new(Meta), receiptKey: [32]byte{1}}
	rebuilt := &Supervisor{meta: &Meta{list: []Record{{Group: 1, Times: 1}}}}
	far := consensus.Position{Term: 99, Index: 1 << 40}
	raised := own.receipt(1, consensus.Position{Term: 99, Index: 1})
	copy(raised, own.receipt(1, far)[:16])
	for name, test := range map[string]struct {
		receipt []byte
		valid   bool
	}{
		"its own":                {own.receipt(1, far), true},
		"of another group":       {own.receipt(2, far), false},
		"of another node":        {other.receipt(1, far), false},
		"of another incarnation": {rebuilt.receipt(1, far), false},
		"with a raised index":    {raised, false},
	} {
		if got, valid := own.openReceipt(1, test.receipt); valid != test.valid || got != far {
			t.Errorf("%s: got position %v, valid %t, want %v, %t", name, got, valid, far, test.valid)
		}
	}
}
