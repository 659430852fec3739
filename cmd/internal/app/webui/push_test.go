package webui

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

func TestTapLeadsToTheNewestUnreadConversation(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	all := []client.Conversation{
		{ID: "pinned", Unread: 1, LastAt: at(1), Pinned: true},
		{ID: "read", LastAt: at(5)},
		{ID: "muted", Unread: 1, LastAt: at(4), MutedUntil: at(100)},
		{ID: "unread", Unread: 1, LastAt: at(3)},
		{ID: "old", LastAt: at(2)},
	}
	for open, want := range map[string]string{"": "unread", "old": "unread", "read": "read"} {
		if got := newestUnread(all, open, at(10)); got != want {
			t.Errorf("with %q open: got %q, want %q", open, got, want)
		}
	}
}

func TestUnattendedAdminIsNotifiedOfARequestThatNeedsApproval(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := newBrowser(t, w, "Alice"), newBrowser(t, w, "")
		cfg := bob.sess.ConfigIn(w.ClusterFile())
		cfg.Dir = t.TempDir()
		lost, words, err := client.Create(t.Context(), cfg, "Bob")
		must(t, err)
		ctx, lose := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = lost.Run(ctx) }) // the steps below notice a failure
		id := lost.Account().ID.String()
		alice.do("write", "name", id)
		_, err = lost.AddContact(ctx, alice.sess.Client.Account().ID, "")
		must(t, err)
		alice.do("group.create", "name", "Walkers", "member", id)
		time.Sleep(time.Minute)
		lose()
		running.Wait()
		must(t, lost.Close())

		alice.do("setting", "name", prefNotify, "value", "name")
		alice.do("presence", "notify", "1")
		bob.do("start.cluster", "link", alice.sess.Client.ClusterLink())
		bob.do("start.restore", "phrase", words, "alone", "1")
		time.Sleep(time.Hour)
		got := alice.take("notify")
		if strings.Count(got, "Somebody has asked to join") != 1 || !strings.Contains(got, "Walkers") {
			t.Errorf("got the notifications %s, want one of the request in Walkers", got)
		}
	})
}
