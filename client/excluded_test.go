package client_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// lateCerts is a network that delivers the account's certificates half a minute late.
type lateCerts struct{ client.Network }

func (n lateCerts) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign client.SignFunc,
	handle func(envelope.Envelope) error) error {
	began := time.Now()
	err := n.Network.Subscribe(ctx, m, build, sign, func(e envelope.Envelope) error {
		if e.Namespace == envelope.Certs && e.StoredAt.Time().After(began) {
			retry.Sleep(ctx, 30*time.Second)
		}
		return handle(e)
	})
	retry.Sleep(ctx, 30*time.Second) // the refusal of its key would tell the device too
	return err
}

func TestMessageStoredAfterARecoveryFails(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, phrase := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		alice.cfg.SetNetwork(func(inner client.Network) client.Network { return lateCerts{inner} })
		alice = alice.reopen(t)
		bob.stop()
		early := alice.send(t, bob.id(), "early")
		time.Sleep(time.Minute)
		cfg := config(t, m, "alice-new")
		c, _, err := client.Restore(patient(t), cfg, phrase, client.RestoreOptions{NoWait: true})
		must(t, err)
		run(t, c, cfg)
		time.Sleep(time.Second)

		late := alice.send(t, bob.id(), "late")
		_, err = alice.Wait(patient(t), late.ID, client.StateStored)
		must(t, err)
		time.Sleep(2 * time.Minute)
		if err := alice.failed(t, late); err == nil || !strings.Contains(err.Error(), reason.TextDeviceRemoved) {
			t.Errorf("got the cause %v, want the device's removal", err)
		}
		if got, _ := alice.only(t, early.ID); got.State != client.StateStored {
			t.Errorf("the message from before the recovery is %s, want stored", got.State)
		}
	})
}
