package client_test

import (
	"context"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestMessagesToALostPhoneAreSentAgainOnlyWithConsent(t *testing.T) {
	testenv.Slow(t)
	for name, consent := range map[string]func(context.Context, client.ContactHandle) error{
		"one tap": func(ctx context.Context, h client.ContactHandle) error {
			_, err := h.ResendStranded(ctx)
			return err
		},
		"verification": func(ctx context.Context, h client.ContactHandle) error {
			_, err := h.Verify(ctx, "")
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				alice, aliceWords := create(t, m, "Alice")
				bob, words := create(t, m, "Bob")
				bob.send(t, alice.id(), "hello")
				alice.message(t, "hello")
				regret := alice.send(t, bob.id(), "regret")
				bob.message(t, "regret")
				bob.backUp(t)
				laptop := link(t, m, alice, aliceWords, "laptop")
				laptop.whole(t)
				bob.stop()

				_, err := alice.Message(client.Ref{Author: alice.id(), ID: regret.ID}).DeleteForEveryone(t.Context())
				must(t, err)
				alice.send(t, bob.id(), "first")
				photo := lost{"photo", 3_000}
				alice.sendFile(t, bob.id(), photo)
				time.Sleep(time.Hour)

				phone := restored(t, m, words)
				time.Sleep(10 * time.Second)
				for _, d := range []*device{alice, laptop} {
					if got, err := d.Contact(bob.id()).Stranded(t.Context()); err != nil || len(got) != 2 {
						t.Fatalf("%s has %d stranded messages, %v, want 2", d.cfg.Label, len(got), err)
					}
				}
				time.Sleep(time.Hour)
				wantTexts(t, phone, "hello", "")

				must(t, consent(patient(t), laptop.Contact(bob.id())))
				time.Sleep(time.Minute)
				wantTexts(t, phone, "hello", "", "first", "photo")
				must(t, phone.reads(t, photo))
				if got, err := alice.Contact(bob.id()).Stranded(t.Context()); err != nil || len(got) > 0 {
					t.Errorf("the sender's other device has %d stranded messages, %v, want none", len(got), err)
				}
			})
		})
	}
}
