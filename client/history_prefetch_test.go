package client_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// cuttable is a network whose requests take a moment, and which hangs once cut is set.
type cuttable struct {
	client.Network
	cut *atomic.Bool
}

func (n cuttable) Do(ctx context.Context, purpose string, m ident.MailboxID, request []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	retry.Sleep(ctx, 100*time.Millisecond)
	if n.cut.Load() {
		<-ctx.Done()
		return nil, ident.Path{}, ctx.Err()
	}
	return n.Network.Do(ctx, purpose, m, request, sign)
}

func (n cuttable) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign client.SignFunc,
	handle func(envelope.Envelope) error) error {
	if n.cut.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	return n.Network.Subscribe(ctx, m, build, sign, handle)
}

func TestShortHistoryNeedsNoSecondConnection(t *testing.T) {
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice, _ := create(t, cluster, "Alice")
		alice.send(t, alice.id(), "note")
		var cut atomic.Bool
		cfg := config(t, cluster, "laptop")
		cfg.SetNetwork(func(n client.Network) client.Network { return cuttable{n, &cut} })
		text, joined := invite(t, cfg)
		_, err := alice.LinkDevice(patient(t), text)
		must(t, err)
		c := <-joined
		cut.Store(true)
		laptop := run(t, c, cfg)
		laptop.whole(t)
		if got := laptop.texts(t, alice.id()); !slices.Equal(got, []string{"note"}) {
			t.Errorf("got %q, want the note", got)
		}
	})
}
