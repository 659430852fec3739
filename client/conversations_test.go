package client_test

import (
	"slices"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestFirstConversationsAreThoseOfTheWholeList(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		ctx := t.Context()
		must(t, alice.Seed(12, 10, 25))
		before, err := alice.Conversations(ctx)
		must(t, err)
		nth := func(i int) client.ConversationHandle {
			peer, err := ident.ParsePeer(before[i].ID)
			must(t, err)
			return alice.Conversation(peer)
		}
		must(t, nth(len(before)-1).Pin(ctx))
		must(t, nth(3).Hide(ctx))
		must(t, nth(4).Clear(ctx)) // its newest message is gone
		for _, hidden := range []bool{false, true} {
			all, err := alice.ListConversations(ctx, client.ConversationFilter{Hidden: hidden})
			must(t, err)
			has := slices.ContainsFunc(all, func(c client.Conversation) bool { return c.Hidden })
			if has != hidden || all[0].ID != before[len(before)-1].ID {
				t.Errorf("with hidden ones %t: got %+v, want the pinned one first", hidden, all)
			}
			for n := 1; n <= len(all)+1; n++ {
				got, err := alice.ListConversations(ctx, client.ConversationFilter{Hidden: hidden, Limit: n})
				if want := all[:min(n, len(all))]; err != nil || !slices.Equal(got, want) {
					t.Errorf("the first %d: got %+v, %v, want %+v", n, got, err, want)
				}
			}
		}
	})
}
