package member

import (
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestConversationSpansALimitedNumberOfTakeOvers(t *testing.T) {
	docs := devicesync.New(ident.DeviceID{1})
	c := &Engine{Core: &core.Core{Docs: docs}}
	ids := make([]ident.GroupID, maxSuccessors+2)
	for i := 1; i < len(ids); i++ {
		ids[i][1] = byte(i)
		if err := docs.Set(1, devicesync.GroupPredecessor, string(ids[i][:]), ids[i-1][:]); err != nil {
			t.Fatal(err)
		}
	}
	if first, _ := c.origin(ids[maxSuccessors]); first != ids[0] {
		t.Errorf("at the limit: got the conversation of %s, want that of the first group", first)
	}
	if first, _ := c.origin(ids[maxSuccessors+1]); first != ids[1] {
		t.Errorf("beyond the limit: got the conversation of %s, want that of the second group", first)
	}
	if got := c.Position(ids[maxSuccessors+1], 1<<42); got >= 1<<53 {
		t.Errorf("got position %d, want one below 2^53", got)
	}
}
