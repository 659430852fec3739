package chat

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

func (f *fake) Vote(_ context.Context, r sessionapi.PollVoteRequest) (client.Message, error) {
	return f.changeMessage(r.Message, fmt.Sprint("vote ", r.Options), func(m *client.Message) {
		for i := range m.Poll.Options {
			m.Poll.Options[i].Voters = nil
		}
		for _, n := range r.Options {
			m.Poll.Options[n-1].Voters = []ident.AccountID{alice}
		}
	})
}

func (f *fake) ClosePoll(_ context.Context, r sessionapi.MessageRequest) (client.Message, error) {
	return f.changeMessage(r.Message, "close", func(m *client.Message) { m.Poll.Closed = true })
}

func TestPollMenuVotesAndCloses(t *testing.T) {
	for multiple, want := range map[bool][]string{
		false: {"vote [1]", "vote [2]", "vote []", "close"},
		true:  {"vote [1]", "vote [1 2]", "vote [1]", "close"},
	} {
		f := newFake()
		f.say(bob, alice, "When?", time.Hour).Poll = &client.Poll{Question: "When?", Multiple: multiple,
			Options: []client.PollOption{{Text: "Friday"}, {Text: "Sunday"}}}
		d := newTester(t, f, Options{Conversation: bob.String()}, 80, 24)
		d.press("shift+up", "e")
		if d.write.edits != nil {
			t.Error("the poll can be edited")
		}
		d.press("enter", "enter", "down", "enter", "enter")
		d.press("end", "enter", "down", "enter")
		d.did(want...)
	}
}
