package client_test

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// One node adds 64 short-lived envelopes to a read of a contact's contests. The second replica's digest leaves those out.
func TestOneNodeInventsNoContest(t *testing.T) {
	testenv.Extended(t)
	deceive(t, func(t *testing.T, m mailboxes, l *oneLiar, cfg client.Config) {
		bob, _ := createWith(t, cfg, "Bob")
		alice, words := create(t, m, "Alice")
		befriend(t, alice, bob)
		alice.stop()
		alice = recovered(t, m, words, "new phone") // honest, and nobody contests it
		time.Sleep(time.Minute)
		bob.send(t, alice.id(), "before")
		alice.message(t, "before")
		end := l.begin(m.inboxOf(t, alice.id()), tale{answer: func(r *envelope.Request, resp *envelope.Response) bool {
			get, ok := r.Ops[0].(envelope.Retrieve)
			if !ok || !slices.Equal(get.Namespaces, []envelope.Namespace{envelope.Contest}) || len(resp.Results) == 0 {
				return false
			}
			now := unixms.Of(time.Now())
			for i := range envelope.SpareContests {
				resp.Results[0].Envelopes = append(resp.Results[0].Envelopes, envelope.Envelope{Namespace: envelope.Contest,
					Seq: get.After + 1 + envelope.Seq(i), StoredAt: now, Expiry: now.Add(time.Second), Body: []byte("x")})
			}
			return true
		}})
		time.Sleep(25 * time.Hour)
		_, _ = bob.Send(patient(t), alice.id(), client.Outgoing{Text: "next day"})
		time.Sleep(time.Minute)
		_, _ = bob.Contact(alice.id()).Safety(patient(t))
		if end() == 0 {
			t.Error("the node was not asked")
		}
		if _, err := bob.Send(patient(t), alice.id(), client.Outgoing{Text: "after"}); err != nil {
			t.Errorf("one lying node keeps Bob from writing to Alice: %v", err)
		}
	})
}
