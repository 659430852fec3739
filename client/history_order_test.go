package client_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/internal/histories"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// slowFirstChunk is a network on which the other chunks of a history could overtake the first.
type slowFirstChunk struct{ client.Network }

func (n slowFirstChunk) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	isFirst := func(op envelope.Op) bool {
		put, ok := op.(envelope.Store)
		return ok && put.Namespace == envelope.Blobs && put.Key == history.ChunkKey(0)
	}
	if r, err := envelope.DecodeRequest(b); err == nil && purpose == histories.PurposeHistory && slices.ContainsFunc(r.Ops, isFirst) {
		retry.Sleep(ctx, time.Second)
	}
	return n.Network.Do(ctx, purpose, m, b, sign)
}

func TestHistoryBringsNamesAndTheNewestMessagesFirst(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		cfg := config(t, cluster, "laptop")
		cfg.SetNetwork(func(n client.Network) client.Network { return slowFirstChunk{n} })
		alice, words := createWith(t, cfg, "Alice")
		const conversations, messages = 35, 700 // the recent messages alone fill more than two chunks
		must(t, alice.Seed(conversations, conversations, messages))
		bob, _ := create(t, cluster, "Bob") // no contact, so the documents do not have his name
		bob.send(t, alice.id(), "the newest")
		alice.message(t, "the newest")

		cfg = config(t, cluster, "phone")
		cfg.SetNetwork(func(n client.Network) client.Network { return slowCircuits{n, time.Second, new(atomic.Int32)} })
		phone := linkWith(t, cfg, alice, words)
		progress := func(beyond int) client.HistoryTransfer {
			return *phone.next(t, "more of the history", func(e client.Event) bool {
				return e.Kind == client.EventHistory && e.History.Messages > beyond
			}).History
		}
		first := progress(0)
		last, err := phone.Messages(t.Context(), client.Filter{Newest: true, Limit: 1})
		must(t, err)
		if m := last[0]; m.Text != "the newest" || m.FromName != "Bob" || first.Messages >= first.Total {
			t.Errorf("after %d of %d messages: got %q from %q, want the newest from Bob, and more to come", first.Messages,
				first.Total, m.Text, m.FromName)
		}
		if whole := progress(messages); whole.Messages != messages+1 {
			t.Errorf("got %d messages, want %d", whole.Messages, messages+1)
		}
	})
}
