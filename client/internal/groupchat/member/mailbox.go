package member

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
)

// A Mailbox is this device's access to one group's mailbox. The loops of the group's worker share one.
type Mailbox struct {
	Group     ident.GroupID
	ID        ident.MailboxID
	Confirmer *core.Confirmer // confirms the envelopes that the follow loop applies; nil without a worker
	Stuck     atomic.Bool     // the follow loop has refused the nodes' log
	RacesLost int             // commits in a row that another came before; the loop that commits owns it

	c       *Engine
	changed notify.Broadcast             // status, role or generation may have changed
	wake    chan struct{}                // see SleepUntilWoken
	early   atomic.Pointer[Subscription] // see SetEarly

	mu    sync.Mutex
	ahead *scouted // see SetAhead; nil: nothing beyond the state
}

func (box *Mailbox) kick() {
	box.changed.Fire()
	notify.Wake(box.wake)
}

// SleepUntilWoken waits until the worker is kicked or, if d is positive, d has passed.
func (box *Mailbox) SleepUntilWoken(ctx context.Context, d time.Duration) {
	var after <-chan time.Time
	if d > 0 {
		t := time.NewTimer(d)
		defer t.Stop()
		after = t.C
	}
	select {
	case <-after:
	case <-box.wake:
	case <-ctx.Done():
	}
}

// Update runs f in a transaction if the group exists.
func (box *Mailbox) Update(f func(*store.Tx, *core.Effects, *Group)) error {
	return box.c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := box.c.Get(tx, box.Group)
		if err == nil {
			f(tx, fx, g)
		}
		return err
	})
}

// Mailbox returns a Mailbox without a worker, for a task's requests to a group. Errors: Invalid (the ID).
func (c *Engine) Mailbox(id ident.GroupID) (*Mailbox, error) {
	mailbox, err := account.GroupMailboxOf(id, c.Core.Cluster.ID)
	return &Mailbox{c: c, Group: id, ID: mailbox}, err
}

// Running returns the Mailbox of a group's worker, or nil.
func (c *Engine) Running(id ident.GroupID) *Mailbox {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.workers[id]
}

// MailboxID returns the ID of a group's mailbox.
func (c *Engine) MailboxID(id ident.GroupID) ident.MailboxID {
	m, err := account.GroupMailboxOf(id, c.Core.Cluster.ID)
	if err != nil {
		return ident.MailboxID{} // a group with an invalid ID has no envelopes
	}
	return m
}

// followed describes the follow loop's position to the Confirmer, which checks it against a second replica.
func (box *Mailbox) followed() core.Followed {
	return core.Followed{Mailbox: func() ident.MailboxID { return box.ID }, Moved: &box.c.Moved,
		Unproven: true, Alike: box.c.followed,
		Reader: func() (core.Reader, error) {
			p, err := box.Plan(box.MemberSubscription)
			if err != nil || len(p.Namespaces) < len(Namespaces) {
				return core.Reader{}, err
			}
			return core.Reader{Mailbox: box.ID, Namespaces: p.Namespaces, Key: SeedKey{Seed: p.Key}}, nil
		},
		Load: func(tx *store.Tx) (t core.Unconfirmed, cursor envelope.Seq, err error) {
			g, err := box.c.Get(tx, box.Group)
			if err != nil {
				return t, 0, err
			}
			return core.DecodeUnconfirmed(g.Tail, g.Cursor), g.Cursor, nil
		},
		Save: func(tx *store.Tx, t core.Unconfirmed, cursor envelope.Seq) error {
			g, err := box.c.Get(tx, box.Group)
			if err != nil {
				return err
			}
			g.Tail, g.Cursor = t.Encode(), cursor
			box.c.Save(tx, g)
			return tx.Err()
		}}
}
