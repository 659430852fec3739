package client_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// startingNodes is a network whose first replica reports a lost mailbox to the restore check, and whose other
// replicas cannot be asked before a time.
type startingNodes struct {
	client.Network
	ready time.Time
}

func isRestoreCheck(request []byte) bool {
	r, err := envelope.DecodeRequest(request)
	if err != nil {
		return false
	}
	_, info := r.Ops[0].(envelope.Info)
	return info && r.Mode == envelope.Each
}

func (n startingNodes) Do(ctx context.Context, purpose string, m ident.MailboxID, request []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	if isRestoreCheck(request) {
		return nil, ident.Path{}, fault.New(fault.NotFound, "read mailbox", "it does not exist")
	}
	return n.Network.Do(ctx, purpose, m, request, sign)
}

func (n startingNodes) Ask(ctx context.Context, m ident.MailboxID, request []byte, sign client.SignFunc,
	besides ...ident.NodeID) (*envelope.Response, error) {
	if isRestoreCheck(request) && time.Now().Before(n.ready) {
		return nil, fault.New(fault.Unavailable, "build circuit", "circuit ended")
	}
	return n.Network.Ask(ctx, m, request, sign, besides...)
}

func TestRestoreCheckRetriesFailedCircuits(t *testing.T) {
	for outage, want := range map[time.Duration]error{3 * time.Second: nil, time.Hour: fault.Unavailable} {
		t.Run(outage.String(), func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				alice, _ := create(t, m, "Alice")
				alice.stop()
				alice.cfg.SetNetwork(func(inner client.Network) client.Network {
					return startingNodes{inner, time.Now().Add(outage)}
				})
				alice = alice.reopen(t)
				ctx := patient(t)
				if err := alice.SyncToHeads(ctx); !errors.Is(err, want) || ctx.Err() != nil {
					t.Errorf("sync: got %v, want %v before the timeout", err, want)
				}
			})
		})
	}
}

func TestRestoreCheckOutlastsAChangeOfKeys(t *testing.T) {
	onOneNode(t, func(t *testing.T, w *swarmtest.World) {
		alice, words := create(t, w, "alice")
		phone := link(t, w, alice, words, "phone")
		var held atomic.Bool
		alice.cfg.SetNetwork(func(n client.Network) client.Network { return heldChecks{Network: n, active: &held} })
		alice = alice.reopen(t)
		time.Sleep(time.Minute)

		held.Store(true)
		checked := make(chan error)
		go func() { checked <- alice.CheckRestore(patient(t)) }()
		time.Sleep(time.Second)
		must(t, phone.Rotate(patient(t)))
		time.Sleep(time.Second)
		held.Store(false)
		must(t, <-checked)
	})
}
