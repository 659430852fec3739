package client_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// counting notes how many messages each request to an inbox takes, and refuses requests that take several if
// it is told to.
type counting struct {
	client.Network
	taken  *[]int
	refuse error
}

func (c counting) Do(ctx context.Context, purpose string, m ident.MailboxID, b []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	r, err := envelope.DecodeRequest(b)
	if put, ok := r.Ops[0].(envelope.Store); err == nil && ok && put.Namespace == envelope.Inbox {
		if len(r.Ops) > 1 && c.refuse != nil {
			return nil, ident.Path{}, c.refuse
		}
		*c.taken = append(*c.taken, len(r.Ops))
	}
	return c.Network.Do(ctx, purpose, m, b, sign)
}

// TestQueuedItemsAreSentTogether queues messages without a network, of which one is deleted, and then connects:
// the rest comes in order, in a few requests, or one by one if nodes do not want it together.
func TestQueuedItemsAreSentTogether(t *testing.T) {
	testenv.Slow(t)
	const sent, deleted = 100, 60
	for name, tt := range map[string]struct {
		refuse error
		most   int // requests
	}{
		"in a few requests": {nil, 10},
		"one by one":        {fault.New(fault.Limited, "store", "too much"), sent - 1},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				alice, _ := create(t, m, "Alice")
				bob, _ := create(t, m, "Bob")
				befriend(t, alice, bob)
				must(t, alice.Idle(patient(t)))
				alice.stop()
				c, err := client.Open(alice.cfg) // does not run: what it queues waits
				must(t, err)
				want := []string{"hello", "hi"}
				for i := range sent {
					text := fmt.Sprint("message ", i)
					s, err := c.Send(t.Context(), bob.id(), client.Outgoing{Text: text})
					must(t, err)
					if i == deleted {
						_, err := c.Message(client.Ref{Author: alice.id(), ID: s.ID}).DeleteForEveryone(t.Context())
						must(t, err)
						continue
					}
					want = append(want, text)
				}
				must(t, c.Close())
				var taken []int
				alice.cfg.SetNetwork(func(client.Network) client.Network { return counting{m, &taken, tt.refuse} })
				alice = alice.reopen(t)
				must(t, alice.Idle(patient(t)))
				must(t, bob.SyncToHeads(patient(t)))
				if got := bob.texts(t, alice.id()); !slices.Equal(got, want) {
					t.Errorf("got %d messages, %q, want %d in their order", len(got), got, len(want))
				}
				if len(taken) == 0 || len(taken) > tt.most {
					t.Errorf("got requests that take %v messages, want at most %d requests", taken, tt.most)
				}
			})
		})
	}
}

// TestReceiptsOfAStreamLeaveTogether sends 30 messages in a row: few receipts say that all of them came.
func TestReceiptsOfAStreamLeaveTogether(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		must(t, bob.SetSetting(t.Context(), "quiet", true)) // receipts wait for the next round
		must(t, bob.Idle(patient(t)))
		bob.stop()
		var taken []int
		bob.cfg.SetNetwork(func(client.Network) client.Network { return counting{m, &taken, nil} })
		bob = bob.reopen(t)
		var sent []ident.MessageID
		for i := range 30 {
			sent = append(sent, alice.send(t, bob.id(), fmt.Sprint("message ", i)).ID)
		}
		time.Sleep(11 * time.Minute)
		for _, id := range sent {
			_, err := alice.Wait(patient(t), id, client.StateDelivered)
			must(t, err)
		}
		if len(taken) == 0 || len(taken) > 3 {
			t.Errorf("%d receipts say that 30 messages came, want at most 3", len(taken))
		}
	})
}
