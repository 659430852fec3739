package client_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// emptied is a network whose nodes, as long as it is on, push nothing of what devices of an account share but
// that there is something.
type emptied struct {
	client.Network
	on *atomic.Bool
}

func (n emptied) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign client.SignFunc,
	handle func(envelope.Envelope) error) error {
	return n.Network.Subscribe(ctx, m, build, sign, func(e envelope.Envelope) error {
		if n.on.Load() && e.Namespace == envelope.Sync {
			e.Body = nil
		}
		return handle(e)
	})
}

// TestChangeThatWasPushedEmptyIsInTheSnapshot: the device reads its mailbox again once another replica has
// told it, and by then the change is in a snapshot and nowhere else.
func TestChangeThatWasPushedEmptyIsInTheSnapshot(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		bob, _ := create(t, m, "Bob")
		cfg := config(t, m, "alice-1")
		lies := new(atomic.Bool)
		cfg.SetNetwork(func(inner client.Network) client.Network { return emptied{inner, lies} })
		alice, words := createWith(t, cfg, "Alice")
		_, err := alice.AddContact(patient(t), bob.id(), "bob")
		must(t, err)
		other := link(t, m, alice, words, "alice-2")
		other.stop()
		other.cfg.SnapshotEvery(1)
		other = start(t, other.cfg)
		must(t, other.Idle(patient(t)))
		time.Sleep(time.Minute) // both follow the mailbox again
		lies.Store(true)
		must(t, other.Contact(bob.id()).SetNick(patient(t), "bobby"))
		must(t, other.Idle(patient(t)))
		synctest.Wait() // it was pushed
		must(t, other.Round(patient(t)))
		lies.Store(false)
		time.Sleep(5 * time.Minute)
		if got := alice.contact(t, bob.id()).Nick; got != "bobby" {
			t.Errorf("the first device calls Bob %q, want bobby", got)
		}
	})
}
