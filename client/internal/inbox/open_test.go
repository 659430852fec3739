package inbox

import (
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestTransactionTakesTheMailOfFewSenders(t *testing.T) {
	for name, tt := range map[string]struct{ senders, want int }{
		"copies and documents":   {0, core.MaxBatch},
		"one sender":             {1, core.MaxBatch},
		"as many as are allowed": {maxSenders, core.MaxBatch},
		"a crowd, one from each": {core.MaxBatch, maxSenders},
		"one more, taking turns": {maxSenders + 1, maxSenders},
	} {
		all := make([]opened, core.MaxBatch)
		for i := range all {
			if tt.senders > 0 {
				all[i].in = &account.Incoming{Sender: ident.AccountID{ident.AccountType, byte(i % tt.senders)}}
			}
		}
		if got := firstPart(all); got != tt.want {
			t.Errorf("%s: got %d envelopes, want %d", name, got, tt.want)
		}
	}
}
