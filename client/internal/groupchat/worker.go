package groupchat

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
)

// Run owns every goroutine of the groups until ctx ends or the local store fails.
func (c *Groups) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return c.runWorkers(ctx) })
	g.Go(func() error { return c.runScheduler(ctx) })
	return g.Wait()
}

// Defer makes Run follow only the groups in which this device has something to do, until others are needed. Call it
// before Run.
func (c *Groups) Defer() { c.deferred = true }

// runWorkers starts a worker for each active group. It returns when ctx ends and all workers have stopped.
func (c *Groups) runWorkers(ctx context.Context) error {
	c.mu.Lock()
	c.ctx = ctx
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		c.ctx = nil
		c.mu.Unlock()
		c.wg.Wait()
	}()
	var ids []ident.GroupID
	err := c.core.View(func(tx *store.Tx) error {
		for _, id := range tx.GroupIDs() {
			g, err := c.get(tx, id)
			if err != nil || !g.lives() {
				continue
			}
			if !c.deferred || !g.opens() || len(tx.GroupChanges(id)) > 0 {
				ids = append(ids, id)
			}
		}
		return tx.Err()
	})
	c.kickEach(ids)
	c.startOnce.Do(func() { close(c.started) })
	if err != nil {
		return err
	}
	select {
	case err := <-c.failed:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// kickEach is kick for many groups. The network learns of all before any builds a circuit of its own.
func (c *Groups) kickEach(ids []ident.GroupID) {
	var mailboxes []ident.MailboxID
	for _, id := range ids {
		if mailbox, err := c.core.MailboxOf(id.Key()); err == nil {
			mailboxes = append(mailboxes, mailbox)
		}
	}
	c.core.FollowGroups(mailboxes...)
	for _, id := range ids {
		c.kick(id)
	}
}

// followed returns the number of groups that have a worker.
func (c *Groups) followed() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.workers)
}

// kick wakes the worker of a group, starting one if necessary.
func (c *Groups) kick(id ident.GroupID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx == nil {
		return
	}
	w := c.workers[id]
	if w == nil {
		mailbox, err := account.GroupMailboxOf(id, c.core.Cluster.ID)
		if err != nil {
			return // invalid group ID
		}
		w = &worker{c: c, id: id, mailbox: mailbox, wake: make(chan struct{}, 1),
			backoffs: map[int64]backoff{},
			learnt:   map[ident.AccountID]int{}, suspect: map[ident.AccountID]int{}}
		w.confirmer = c.core.Confirmer(w.followed())
		c.workers[id] = w
		c.core.FollowGroups(mailbox)
		ctx := c.ctx
		c.wg.Go(func() { w.run(ctx) })
		return
	}
	w.kick()
}

// kickAll makes every worker retry immediately when the network is back.
func (c *Groups) kickAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.workers {
		w.kick()
	}
}

func (w *worker) kick() {
	w.changed.Fire()
	notify.Wake(w.wake)
}

// worker runs the loops of one group.
type worker struct {
	c       *Groups
	id      ident.GroupID
	mailbox ident.MailboxID
	changed notify.Broadcast // status, role or generation may have changed
	wake    chan struct{}    // there is work for runChanges

	mu    sync.Mutex
	ahead *scouted // result of scout; nil: nothing beyond the state

	early atomic.Pointer[subscription] // see followEarly
	stuck atomic.Bool                  // the follow loop has refused the nodes' log

	confirmer *core.Confirmer // confirms the envelopes that the follow loop applies
	asks      sync.Mutex      // held while requests to the admins are read

	log          heldLog      // read while joining; the follow loop owns it and unopenedSlot
	unopenedSlot envelope.Seq // commit whose slot failed to decrypt; the own mailbox was synced since

	lost     int         // races lost in a row; runChanges owns this and the following fields
	recent   []time.Time // times of this device's latest commits
	selfJoin *selfJoin   // nil: no self-join in progress
	backoffs map[int64]backoff
	renewal  [32]byte // hash of the commit that started a generation for the next admission

	recheck recheck // when to recheck the warning

	noise time.Time // last log read for an undecryptable message; owned by the follow loop

	learnt map[ident.AccountID]int // certificate fetches per requester
	grant  int                     // how many requests the next commit may grant; 0: as many as fit
	// rejections of commits that added only this account
	suspect map[ident.AccountID]int
}

// passingWorker returns a worker without loops, for a task's requests to a group. Errors: Invalid (the ID).
func (c *Groups) passingWorker(id ident.GroupID) (*worker, error) {
	mailbox, err := account.GroupMailboxOf(id, c.core.Cluster.ID)
	return &worker{c: c, id: id, mailbox: mailbox}, err
}

// worker returns the worker of a group, or nil.
func (c *Groups) worker(id ident.GroupID) *worker {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.workers[id]
}

// run runs the worker's loops until ctx ends or the group is deleted.
func (w *worker) run(ctx context.Context) {
	all, stop := context.WithCancel(ctx)
	defer stop()
	var wg sync.WaitGroup
	wg.Go(func() { w.confirmer.Run(all) })
	for _, loop := range w.loops() {
		wg.Go(func() {
			defer stop()
			err := loop(all)
			if cause := storeFailure(err); cause != nil {
				w.c.fail(cause)
			} else if err != nil && all.Err() == nil {
				w.c.core.Log.Error("group not followed", "error", err)
			}
		})
	}
	wg.Wait()
	w.c.ended(ctx, w)
}

// ended unregisters a stopped worker, and starts a new one if it was kicked in the meantime.
func (c *Groups) ended(ctx context.Context, w *worker) {
	c.mu.Lock()
	delete(c.workers, w.id)
	c.core.UnfollowGroup(w.mailbox)
	c.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	c.Moved.Fire() // release the group's waiters
	if len(w.wake) > 0 {
		c.kick(w.id)
	}
}

// expectReply has a group followed, even after Defer, because this device has written to it.
func (c *Groups) expectReply(fx *core.Effects, id ident.GroupID) {
	c.hurry(id)
	if c.deferred {
		fx.Then(func() { c.kick(id) })
	}
}

// loops returns the loops that run for a group while it can change.
func (w *worker) loops() []func(context.Context) error {
	return []func(context.Context) error{w.runAskReader, w.follow, w.administer, w.runChanges}
}
