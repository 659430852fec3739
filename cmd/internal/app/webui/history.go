package webui

import (
	"time"

	"github.com/starling-swarm/starling/client"
)

// historyDelay is the longest that a change of a conversation waits to be drawn while a history arrives.
const historyDelay = 3 * time.Second

// historyDrawing limits the redraws for a history, which reports every chunk. The newest messages come first, so later
// chunks rarely change what a page shows. Only the goroutine of events uses it.
type historyDrawing struct {
	redraw func()

	drawn   int       // messages that had arrived at the last full redraw
	chunkAt time.Time // of the last chunk that more will follow
	due     time.Time // of the call of redraw that was scheduled last
}

// defers reports whether a later call of redraw covers an event. Each chunk changes most conversations.
func (d *historyDrawing) defers(e client.Event) bool {
	now := time.Now()
	if e.Kind != client.EventConversation || now.Sub(d.chunkAt) >= historyDelay {
		return false
	}
	if !now.Before(d.due) {
		d.due = now.Add(historyDelay)
		time.AfterFunc(historyDelay, d.redraw)
	}
	return true
}

// partsFor returns the parts to draw for the progress of a transfer: everything whenever the number of received messages
// has doubled and from the last message on, and otherwise only the frame with the progress bar.
func (d *historyDrawing) partsFor(t client.HistoryTransfer) parts {
	if t.Outgoing {
		return frame
	}
	if t.Done || t.Messages >= t.Total {
		d.drawn = 0
		d.chunkAt = time.Time{}
		return everything
	}
	d.chunkAt = time.Now()
	if t.Messages >= d.drawn && t.Messages < 2*d.drawn { // fewer belong to another transfer
		return frame
	}
	d.drawn = t.Messages
	return everything
}
