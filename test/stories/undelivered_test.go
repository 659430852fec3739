package stories

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestExpiredMessageFailsAndCanBeResent(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		a, b := alice.id(), bob.id()
		request := alice.writes(t, b, "request")
		bob.gets(t, "request")
		bob.knows(t, alice) // confirms the request
		must(t, "name bob", second(alice.AddContact(patient(t), b, "bob")))
		quit(t, bob)
		sent, err := alice.Send(patient(t), b, client.Outgoing{Text: "waiting",
			Files: []client.File{{Name: "a.txt", Data: strings.NewReader("contents")}}})
		must(t, "send", err)
		quit(t, alice)

		w.Off(t, 100*24*time.Hour)
		notices, err := alice.pull(t)
		if err != nil || len(notices) != 2 || !strings.Contains(notices[1], "a message to bob expired") {
			t.Errorf("got notices %q, %v; want one about the absence and one about the expired message", notices, err)
		}
		alice.reopen(t)
		for s, want := range map[client.Sent]client.State{request: client.StateDelivered,
			sent: client.StateFailed} {
			if r, _ := alice.Receipt(t.Context(), s.ID); r.State != want {
				t.Errorf("got %v (%v), want %v", r.State, r.Cause, want)
			}
		}
		bob.reopen(t)
		must(t, "resend", second(alice.Message(client.Ref{Author: a, ID: sent.ID}).Resend(patient(t))))
		r, err := bob.OpenAttachment(patient(t), bob.gets(t, "waiting").Attachments[0])
		must(t, "open file", err)
		defer r.Close()
		if data, err := io.ReadAll(r); string(data) != "contents" {
			t.Errorf("file: got %q, %v", data, err)
		}
	})
}

func TestEvictedRequestsAreSentAgainOnAcceptance(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		b := bob.id()
		bob.stop()
		// Large messages fill the strangers' megabyte sooner than 200 small ones fill their count.
		var want []string
		for _, text := range numbered("request", 24) {
			want = append(want, text+strings.Repeat(".", 60_000))
			if r := alice.stored(t, alice.writes(t, b, want[len(want)-1])); !r.Request {
				t.Fatalf("receipt of %s does not say that it is a request", text)
			}
		}
		bob.reopen(t)
		must(t, "sync", bob.SyncToHeads(patient(t)))
		if n := len(bob.texts(t, alice.id().String())); n == len(want) {
			t.Fatal("no request was evicted")
		}
		must(t, "accept", second(bob.Contact(alice.id()).Accept(patient(t))))
		time.Sleep(time.Minute)
		got := bob.texts(t, alice.id().String())
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("bob has %d messages, want each of the %d once", len(got), len(want))
		}
		if r := alice.stored(t, alice.writes(t, b, "accepted")); r.Request {
			t.Error("a message to a contact is called a request")
		}
	})
}
