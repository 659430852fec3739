// Package push keeps the account's push registrations in its own mailbox and in those of its groups.
//
// A browser's subscription is in the shared documents, and every device of the account maintains the registrations of
// all. So a mute, a block, a new group or a revocation on one device takes effect while the phone's app is closed.
// plan.go derives what the mailboxes should hold, and round.go stores what differs from this device's records.
// report.go tells the swarms what this device has fetched, so that it is not notified while it is in use, and read.go
// what the user has read here. The package owns the records, which are rows of the table meta.
package push

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
)

const (
	// pace is the least time between two rounds, and between two reports.
	pace = time.Second
	// recheckEvery bounds how late a change of the directory is noticed, and a registration is renewed.
	recheckEvery = time.Minute
	// flushTimeout bounds the wait of a command whose own work is done.
	flushTimeout = 10 * time.Second
)

// Registrar maintains the registrations.
type Registrar struct {
	core    *core.Core
	people  *people.People
	groups  *groupchat.Groups
	syncOwn func(context.Context) error
	turn    chan struct{} // held during a round
	read    readings
}

// New returns a Registrar. syncOwn fetches and applies the account's own mailbox.
func New(c *core.Core, p *people.People, g *groupchat.Groups, syncOwn func(context.Context) error) *Registrar {
	r := &Registrar{core: c, people: p, groups: g, syncOwn: syncOwn, turn: make(chan struct{}, 1)}
	r.read.added, r.read.upTo = make(chan struct{}, 1), map[ident.PeerKey]envelope.Seq{}
	return r
}

// SweepAfterRemoval schedules a sweep of the own mailbox if a generation has ended devices, whose registrations remain.
func (r *Registrar) SweepAfterRemoval(tx *store.Tx, _ *core.Effects, a *account.Adoption) error {
	recoveredHere := a.By == r.core.Keys.Device() && r.core.Keys.WasRecovered()
	if len(a.Removed) > 0 || recoveredHere {
		r.ScheduleSweep(tx, r.core.Me.Key())
	}
	return tx.Err()
}

// RegisterAgain repeats everything: the backup may lack registrations, and have some that were ended.
func (r *Registrar) RegisterAgain(tx *store.Tx, _ *core.Effects) error {
	outdate(tx, func(place) bool { return true })
	r.ScheduleSweep(tx, r.core.Me.Key())
	for _, id := range tx.GroupIDs() {
		if m, ok := r.groups.Membership(tx, id); ok && !m.Admin.IsZero() {
			r.ScheduleSweep(tx, id.Key())
		}
	}
	return tx.Err()
}

// Run maintains the registrations until ctx ends.
func (r *Registrar) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.runRounds(ctx) })
	g.Go(func() error { return r.runReports(ctx) })
	g.Go(func() error { return r.runReadReports(ctx) })
	return g.Wait()
}

func (r *Registrar) runRounds(ctx context.Context) error {
	for delay := time.Duration(0); ctx.Err() == nil; {
		// Every change of the documents comes back through the own mailbox.
		own, groups, link := r.core.Moved.Watch(), r.groups.Moved.Watch(), r.core.Link.Changed.Watch()
		var recheck <-chan time.Time
		if online, _ := r.core.Link.Get(); online {
			revision := r.revision()
			if err := r.round(ctx, anywhere); err != nil {
				r.core.Log.Debug("push registrations not stored", "error", err)
				delay = retry.NextDelay(delay, err)
				r.backOff(ctx, delay, revision)
				continue
			}
			delay = 0
			if r.inUse() {
				recheck = time.After(recheckEvery)
			}
		}
		retry.Sleep(ctx, pace)
		select {
		case <-own:
		case <-groups:
		case <-link:
		case <-recheck:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// backOff waits for delay, or until the documents change: a mute must not wait because one group's mailbox is full.
func (r *Registrar) backOff(ctx context.Context, delay time.Duration, revision uint64) {
	retry.Sleep(ctx, pace)
	ctx, stop := context.WithTimeout(ctx, delay)
	defer stop()
	for ctx.Err() == nil {
		moved := r.core.Moved.Watch()
		if r.revision() != revision {
			return
		}
		retry.Wait(ctx, moved, delay)
	}
}

func (r *Registrar) revision() (n uint64) {
	_ = r.core.View(func(tx *store.Tx) error { // a store that fails ends Run
		n = r.core.Docs(tx).Revision()
		return nil
	})
	return n
}

// Flush brings the registrations up to date for a program that is about to exit. What fails is left to the next Run.
func (r *Registrar) Flush(ctx context.Context) {
	ctx, stop := stall.WithTimeout(ctx, flushTimeout)
	defer stop()
	if online, _ := r.core.Link.Get(); !online {
		return
	}
	if err := r.round(ctx, anywhere); err != nil {
		r.core.Log.Debug("push registrations not stored", "error", err)
	}
}

func anywhere(ident.PeerKey) bool { return true }
