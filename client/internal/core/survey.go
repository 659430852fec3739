package core

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"

	"github.com/starling-swarm/starling/client/internal/circuit"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// Survey is circuit.Network.Survey. It finds out nothing on a Network without circuits.
func (c *Core) Survey(ctx context.Context, mailbox ident.MailboxID) (circuit.Survey, error) {
	if n, ok := c.Net.(circuits); ok {
		return n.Survey(ctx, mailbox)
	}
	return circuit.Survey{}, nil
}

// onOutage announces that the account's mailbox is unavailable or, if cause is nil, no longer known to be.
func (c *Core) onOutage(cause error) { c.Announce(Event{Kind: EventMailbox, Cause: cause}) }

// WaitSwarms runs a network until each swarm has been available. See client.WaitSwarms.
func WaitSwarms(ctx context.Context, cfg NetworkConfig) error {
	n, err := newCircuits(cfg)
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	running.Go(func() { _ = n.Run(ctx) }) // it ends only with ctx
	served := make(map[ident.SwarmID]bool)
	var down error
	for mailbox, more := (ident.MailboxID{}), true; more; mailbox, more = mailboxOutside(n.Directory(), served) {
		s, err := n.Survey(ctx, mailbox)
		switch {
		case s.Available():
			served[s.Swarm] = true
			down = nil
			continue
		case errors.Is(err, fault.ErrNotAdmitted), errors.Is(err, fault.ErrVersion):
			return err
		case s.Down:
			down = s.Err("at least one")
		case down == nil && len(s.Replicas) > 0:
			down = fmt.Errorf("no request gets through to swarm %s", s.Swarm)
		}
		if retry.Sleep(ctx, maxLagPause) != nil {
			return errors.Join(ctx.Err(), down)
		}
	}
	return nil
}

// mailboxOutside returns a random mailbox of the first swarm that has slots and is not in besides.
func mailboxOutside(d *directory.Directory, besides map[ident.SwarmID]bool) (m ident.MailboxID, found bool) {
	if d == nil {
		return m, true
	}
	for _, slots := range d.Slots {
		if besides[slots.Swarm] {
			continue
		}
		for m.Slot() < slots.First || m.Slot() > slots.Last {
			rand.Read(m[:])
		}
		return m, true
	}
	return m, false
}
