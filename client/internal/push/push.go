// Package push keeps the account's push registrations in its own mailbox and in those of its groups.
//
// A browser's subscription is in the shared documents, and every device of the account maintains the registrations of
// all. So a mute, a block, a new group or a revocation on one device takes effect while the phone's app is closed.
// plan.go derives what the mailboxes should hold, and round.go stores what differs from this device's records.
// report.go tells the swarms what this device has fetched, so that it is not notified while it is in use, and read.go
// what the user has read here. legend.go and card.go give the browser what it needs to read a push message. The package owns the records, which are rows of the table meta.
package push

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// Pace is the least time between two rounds, and between two reports.
const Pace = time.Second

// Registrar maintains the registrations.
type Registrar struct {
	core     *core.Core
	people   *people.People
	convs    *conv.Conversations
	groups   *groupchat.Groups
	syncOwn  func(context.Context) error
	turn     chan struct{} // held during a round
	read     readings
	failedAt atomic.Pointer[uint64] // the revision of the documents before the last call of Register, if that has failed
}

// New returns a Registrar. syncOwn fetches and applies the account's own mailbox.
func New(c *core.Core, p *people.People, convs *conv.Conversations, g *groupchat.Groups,
	syncOwn func(context.Context) error) *Registrar {
	r := &Registrar{core: c, people: p, convs: convs, groups: g, syncOwn: syncOwn, turn: make(chan struct{}, 1)}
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

// Run tells the nodes what this device has fetched and what its user has read, until ctx ends.
func (r *Registrar) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.runReports(ctx) })
	g.Go(func() error { return r.runReadReports(ctx) })
	return g.Wait()
}

// Due reports whether Register has work.
func (r *Registrar) Due(tx *store.Tx) bool { return r.hasWork(tx, anywhere) }

// ChangedSinceFailure reports whether the documents have changed since Register last failed. A mute must not wait for that
// backoff, which one group's full mailbox can cause.
func (r *Registrar) ChangedSinceFailure(tx *store.Tx) bool {
	failed := r.failedAt.Load()
	return failed != nil && *failed != r.core.Docs(tx).Revision()
}

// Register brings all registrations up to date.
func (r *Registrar) Register(ctx context.Context) error {
	revision := core.Load(r.core, func(tx *store.Tx) uint64 { return r.core.Docs(tx).Revision() })
	if err := r.round(ctx, anywhere); err != nil {
		r.failedAt.Store(&revision)
		return err
	}
	r.failedAt.Store(nil)
	return nil
}

func anywhere(ident.PeerKey) bool { return true }
