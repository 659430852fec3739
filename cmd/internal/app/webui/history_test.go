package webui

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
)

func TestHistoryRedrawsTheChatsWheneverItHasDoubled(t *testing.T) {
	var d historyDrawing
	for range 2 {
		var drawn []int
		for n := 250; n <= 20_000; n += 250 {
			if d.partsFor(client.HistoryTransfer{Messages: n, Total: 20_000}) == everything {
				drawn = append(drawn, n)
			}
		}
		if want := []int{250, 500, 1000, 2000, 4000, 8000, 16_000, 20_000}; !slices.Equal(drawn, want) {
			t.Errorf("got full redraws at %v messages, want them at %v", drawn, want)
		}
	}
}

func TestChunksOfAHistoryShareRedraws(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var redraws atomic.Int32
		d := historyDrawing{redraw: func() { redraws.Add(1) }}
		changed := client.Event{Kind: client.EventConversation}
		for n := range 30 {
			d.partsFor(client.HistoryTransfer{Messages: n, Total: 100})
			if !d.defers(changed) || d.defers(client.Event{Kind: client.EventMessage}) {
				t.Fatal("got another decision, want only the change of a conversation deferred")
			}
			time.Sleep(historyDelay / 10)
		}
		time.Sleep(historyDelay)
		if got := redraws.Load(); got != 3 {
			t.Errorf("got %d redraws for 30 chunks, want 3", got)
		}
		if d.defers(changed) {
			t.Error("got a change deferred after the transfer has stalled, want it drawn at once")
		}
	})
}
