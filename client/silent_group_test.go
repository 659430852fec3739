package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/habit"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// withoutMailbox is a network on which one mailbox never answers.
type withoutMailbox struct {
	client.Network
	silent ident.MailboxID
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return fault.Wrap(fault.Unavailable, "reach mailbox", ctx.Err())
}

func (n withoutMailbox) Do(ctx context.Context, purpose string, m ident.MailboxID, request []byte,
	sign client.SignFunc) (*envelope.Response, ident.Path, error) {
	if m == n.silent {
		return nil, ident.Path{}, hang(ctx)
	}
	return n.Network.Do(ctx, purpose, m, request, sign)
}

func (n withoutMailbox) Ask(ctx context.Context, m ident.MailboxID, request []byte, sign client.SignFunc,
	besides ...ident.NodeID) (*envelope.Response, error) {
	if m == n.silent {
		return nil, hang(ctx)
	}
	return n.Network.Ask(ctx, m, request, sign, besides...)
}

func (n withoutMailbox) Subscribe(ctx context.Context, m ident.MailboxID, build func() []byte, sign client.SignFunc,
	handle func(envelope.Envelope) error) error {
	if m == n.silent {
		return hang(ctx)
	}
	return n.Network.Subscribe(ctx, m, build, sign, handle)
}

func TestUpkeepOfASilentGroupFailsNoCommand(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		alice, words := create(t, w, "alice")
		phone := link(t, w, alice, words, "phone")
		bob, _ := create(t, w, "bob")
		approve(t, alice, bob)
		club := alice.group(t, "club").ID
		alice.let(t, club, bob)
		time.Sleep(time.Minute)
		for _, d := range []*device{alice, phone, bob} {
			d.stop()
		}
		mailbox, err := account.GroupMailboxOf(club, w.ClusterFile().ID)
		must(t, err)

		w.Off(t, useTime)
		for today := 1; today <= 9; today++ {
			w.Off(t, day)
			time.Sleep(6 * time.Second)
			for _, d := range []*device{alice, phone, bob} {
				cfg := d.cfg
				cfg.SetNetwork(func(n client.Network) client.Network { return withoutMailbox{n, mailbox} })
				if today == 9 { // the app runs for long enough to queue the group's weekly keys
					app := start(t, cfg)
					time.Sleep(2 * time.Minute)
					app.stop()
				}
				c, err := client.Open(cfg)
				must(t, err)
				if err := habit.Send.Run(t.Context(), c, func() error {
					_, err := c.Send(t.Context(), bob.id(), client.Outgoing{Text: fmt.Sprint("day ", today)})
					return errors.Join(err, c.Flush(patient(t)))
				}); err != nil {
					t.Errorf("day %d: %s: %v", today, cfg.Label, err)
				}
				now, err := copyBriefly(t.Context(), c, nil)
				must(t, err)
				held := briefDevice{days: []briefCopy{now}}
				if err := held.holdsDayKeysOf(2); err != nil {
					t.Errorf("%s: %v", cfg.Label, err)
				}
				must(t, c.Close())
			}
		}
	})
}
