package calls

import (
	"testing"

	"github.com/starling-swarm/starling/client/internal/callstate"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestCallBackWinsUnlessThatLeavesTooFewIDs(t *testing.T) {
	own := ident.MessageID{0xfe, 0xdc, 15: 7}
	for _, other := range []ident.MessageID{{0xff}, {0x80}, {2: 1}, own} {
		if got := winningID(own, other); !callstate.Wins(got, other) {
			t.Errorf("got %v, which loses against %v", got, other)
		}
	}
	for _, other := range []ident.MessageID{{}, {15: 2}} {
		if got := winningID(own, other); got != own {
			t.Errorf("against %v: got %v, want the random ID", other, got)
		}
	}
}
