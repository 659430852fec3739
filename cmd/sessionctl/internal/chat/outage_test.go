package chat

import (
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
)

func TestStatusLineSaysWhenTheMailboxIsUnavailable(t *testing.T) {
	d := newTester(t, newFake(), Options{}, 100, 20)
	for _, step := range []struct {
		event client.Event
		want  string
	}{
		{client.Event{Kind: client.EventMailbox, Cause: client.ErrMailboxUnavailable}, "your mailbox is unavailable"},
		{client.Event{Kind: client.EventOffline}, "your mailbox is unavailable"},
		{client.Event{Kind: client.EventOnline}, "your mailbox is unavailable"},
		{client.Event{Kind: client.EventMailbox}, "● online"},
	} {
		d.tell(step.event)
		if got := d.status(); !strings.Contains(got, step.want) {
			t.Errorf("after the event %s: got %q, want %q", step.event.Kind, got, step.want)
		}
	}
}
