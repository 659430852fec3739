package client_test

import (
	"errors"
	"slices"
	"testing"
	"time"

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

func TestClearedGroupIsListedUntilItIsDeleted(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, words := create(t, cluster, "Alice")
		phone := link(t, cluster, alice, words, "phone")
		id := alice.group(t, "walkers").ID
		expect := func(when string, listed bool) {
			t.Helper()
			time.Sleep(time.Minute)
			for i, d := range []*device{alice, phone} {
				rows, err := d.Conversations(t.Context())
				must(t, err)
				_, err = d.Conversation(id).Get(t.Context())
				if (len(rows) == 1) != listed || errors.Is(err, client.ErrNotFound) == listed {
					t.Errorf("device %d %s: got %d rows and %v from Get, want listed=%t", i, when, len(rows), err, listed)
				}
			}
		}
		expect("at first", true)
		must(t, alice.Conversation(id).Clear(patient(t)))
		expect("after clearing", true)
		must(t, phone.Conversation(id).Delete(patient(t)))
		expect("after deleting", false)
		must(t, alice.Conversation(id).Clear(patient(t)))
		expect("after clearing the deleted chat", false)
	})
}
