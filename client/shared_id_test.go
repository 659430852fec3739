package client_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/bot"
)

func TestMessagesWithOneIDAreDistinct(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		all, team := band(t, m, "alice", "bob", "mallory")
		alice, bob, mallory := all[0], all[1], all[2]
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			ended <- bot.Run(ctx, bot.On(alice.Client, "echo"), func(_ context.Context, m client.Message) (string, error) {
				return "re: " + m.Text, nil
			})
		}()
		defer func() { stop(); <-ended }()
		time.Sleep(time.Second)

		id := bob.send(t, team, "original").ID
		original := alice.message(t, "original")
		_, err := mallory.Send(ctx, team, client.Outgoing{ID: id, Text: "copy"})
		must(t, err)
		second := alice.message(t, "copy")
		if original.IDReused || !second.IDReused {
			t.Errorf("IDReused: got %v for the original and %v for the copy", original.IDReused, second.IDReused)
		}
		for _, to := range []client.Message{original, second} {
			if got := bob.message(t, "re: "+to.Text); *got.ReplyTo != id || *got.ReplyToAuthor != to.From {
				t.Errorf("the answer to %q quotes %v of %v, want %v", to.Text, got.ReplyTo, got.ReplyToAuthor, to.Ref())
			}
		}

		_, err = alice.Schedule(ctx, team, client.Outgoing{Text: "later", ReplyTo: &id, ReplyToAuthor: &second.From},
			time.Now().Add(time.Minute))
		must(t, err)
		if got := bob.message(t, "later"); *got.ReplyToAuthor != second.From {
			t.Errorf("a scheduled reply quotes %v, want %v", got.ReplyToAuthor, second.From)
		}

		must(t, alice.Message(second.Ref()).MarkHandedOut(ctx))
		if got := texts(t, alice, client.Filter{NotHandedOut: true}); !slices.Equal(got, []string{"original"}) {
			t.Errorf("not handed out: got %q, want the original", got)
		}
		if got := texts(t, alice, client.Filter{ID: &id, From: &second.From}); !slices.Equal(got, []string{"copy"}) {
			t.Errorf("by ID and author: got %q, want the copy", got)
		}
	})
}
