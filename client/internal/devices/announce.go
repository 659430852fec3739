package devices

import (
	"cmp"
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A recovery ends the mail from and to the devices that it excludes. Contacts learn of it from any message, so the recovering
// device greets each with an empty one. The keys of previews need greetings too: when they are new, and when a device is removed.

// An Occasion is the reason for a greeting. The numbers are stored.
type Occasion uint64

// The occasions.
const (
	AfterRecovery Occasion = 1
	ForPreviews   Occasion = 2
)

// A Greeter queues the greeting of a contact.
type Greeter func(*store.Tx, *people.Person, Occasion, unixms.Time) error

// scheduleAnnouncements notes that all contacts are to be told of a recovery.
func (c *Manager) scheduleAnnouncements() error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		c.greetAll(tx, fx, AfterRecovery)
		return tx.Err()
	})
}

func (c *Manager) greetAll(tx *store.Tx, fx *core.Effects, why Occasion) {
	for _, id := range c.people.Contacts(tx) {
		c.ScheduleGreeting(tx, fx, id, why)
	}
}

// ScheduleGreeting makes Greet write to a contact. The greeting after a recovery also serves the previews.
func (c *Manager) ScheduleGreeting(tx *store.Tx, fx *core.Effects, id ident.AccountID, why Occasion) {
	if key := metaUntold.For(id.String()); Occasion(key.Get(tx)) != AfterRecovery {
		key.Set(tx, uint64(why))
	}
	fx.Then(c.core.Wake)
}

// HasUntold reports whether Greet has work.
func HasUntold(tx *store.Tx) bool { return len(metaUntold.Suffixes(tx)) > 0 }

// Greet calls greet to queue a message for each contact whose greeting is scheduled. It skips those
// who have no day key, whose message would wait in the outbox for as long as they are away. Errors: Unavailable.
func (c *Manager) Greet(ctx context.Context, greet Greeter) error {
	var untold []string
	if err := c.core.View(func(tx *store.Tx) error {
		untold = metaUntold.Suffixes(tx)
		return tx.Err()
	}); err != nil {
		return err
	}
	var g errgroup.Group
	g.SetLimit(contactsAtOnce)
	for _, text := range untold {
		g.Go(func() error { return c.announceTo(ctx, text, greet) })
	}
	return g.Wait()
}

func (c *Manager) announceTo(ctx context.Context, text string, greet Greeter) error {
	ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
	defer stop()
	id, err := ident.ParseAccountID(text)
	if err == nil {
		err = c.people.Fetch(ctx, id, 0)
	}
	if errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		why := Occasion(metaUntold.For(text).Get(tx))
		metaUntold.For(text).Drop(tx)
		p, err := c.people.Get(tx, id)
		if err != nil || why == 0 || !p.Sealable(fx.Now) || !p.Approved || c.people.Blocked(tx, id) || c.people.Contested(tx, &p.Peer) {
			return tx.Err()
		}
		if why == ForPreviews && !c.people.HasWritten(tx, &p) { // it has no keys of previews, and may not know this account
			return tx.Err()
		}
		if err := greet(tx, &p, why, unixms.Of(fx.Now)); err != nil {
			return err
		}
		c.people.Save(tx, p)
		fx.Kick(id)
		return tx.Err()
	})
}
