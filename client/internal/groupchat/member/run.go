package member

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// A Loop is one goroutine of a group's worker. When one returns, the context of the others ends.
type Loop func(context.Context) error

// Defer makes Run follow only the groups in which this device has something to do, until others are needed. Call it
// before Run.
func (c *Engine) Defer() { c.deferred = true }

// maxUnfetched is the maximum time for which DeferOthers postpones the fetch of a group. It exceeds CurrentPrecision, because
// the recorded time of the last fetch can be that much too early.
const maxUnfetched = 2 * CurrentPrecision

// DeferOthers is Defer, except for the conversation with peer, and only until a group has not been fetched for maxUnfetched.
// It does nothing and returns false if that is so already.
func (c *Engine) DeferOthers(tx *store.Tx, peer ident.Peer) bool {
	var unfetched time.Duration
	for g := range c.Stored(tx) {
		if g.Lives() && g.Opens() {
			unfetched = max(unfetched, c.Core.NowMS().Sub(LastCurrent(tx, g.ID)).Abs())
		}
	}
	if unfetched >= maxUnfetched {
		return false
	}
	c.deferralEnd = time.After(maxUnfetched - unfetched)
	if id, ok := peer.(ident.GroupID); ok {
		c.wanted = c.Newest(tx, id)
	}
	c.Defer()
	return true
}

// Run starts a worker for each active group. It returns when ctx ends and all workers have stopped.
func (c *Engine) Run(ctx context.Context) error {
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
	err := c.Core.View(func(tx *store.Tx) error {
		for _, id := range tx.GroupIDs() {
			g, err := c.Get(tx, id)
			if err != nil || !g.Lives() {
				continue
			}
			if !c.deferred || id == c.wanted || !g.Opens() || len(tx.GroupChanges(id)) > 0 {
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
	for {
		select {
		case <-c.deferralEnd:
			all, err := c.living()
			if err != nil {
				return err
			}
			c.kickEach(all)
		case err := <-c.failed:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// kickEach is Kick for many groups. The network learns of all before any builds a circuit of its own.
func (c *Engine) kickEach(ids []ident.GroupID) {
	var mailboxes []ident.MailboxID
	for _, id := range ids {
		if mailbox, err := c.Core.MailboxOf(id.Key()); err == nil {
			mailboxes = append(mailboxes, mailbox)
		}
	}
	c.Core.FollowGroups(mailboxes...)
	for _, id := range ids {
		c.Kick(id)
	}
}

// followed returns the number of groups that have a worker.
func (c *Engine) followed() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.workers)
}

// Kick wakes the worker of a group, starting one if necessary.
func (c *Engine) Kick(id ident.GroupID) { c.wakeWorker(id) }

// AwaitWorker is like Kick, but first waits for Run, which can start after the client is online. It returns the worker.
func (c *Engine) AwaitWorker(ctx context.Context, id ident.GroupID) (*Mailbox, error) {
	select {
	case <-c.started:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	box := c.wakeWorker(id)
	if box == nil {
		return nil, fault.New(fault.Unavailable, "fetch group", "the client is not running")
	}
	return box, nil
}

// wakeWorker implements Kick, and returns the worker or nil.
func (c *Engine) wakeWorker(id ident.GroupID) *Mailbox {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx == nil {
		return nil
	}
	box := c.workers[id]
	if box == nil {
		mailbox, err := account.GroupMailboxOf(id, c.Core.Cluster.ID)
		if err != nil {
			return nil // invalid group ID
		}
		box = &Mailbox{c: c, Group: id, ID: mailbox, wake: make(chan struct{}, 1)}
		box.Confirmer = c.Core.Confirmer(box.followed())
		c.workers[id] = box
		c.Core.FollowGroups(mailbox)
		ctx := c.ctx
		c.wg.Go(func() { box.run(ctx) })
		return box
	}
	box.kick()
	return box
}

// KickAll makes every worker retry immediately when the network is back.
func (c *Engine) KickAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, box := range c.workers {
		box.kick()
	}
}

// run runs the worker's loops until ctx ends or the group is deleted.
func (box *Mailbox) run(ctx context.Context) {
	all, stop := context.WithCancel(ctx)
	defer stop()
	var wg sync.WaitGroup
	wg.Go(func() { box.Confirmer.Run(all) })
	for _, loop := range box.c.loops(box) {
		wg.Go(func() {
			defer stop()
			err := loop(all)
			if cause := core.StoreFailure(err); cause != nil {
				box.c.fail(cause)
			} else if err != nil && all.Err() == nil {
				box.c.Core.Log.Error("group not followed", "error", err)
			}
		})
	}
	wg.Wait()
	box.c.ended(ctx, box)
}

// ended unregisters a stopped worker, and starts a new one if it was kicked in the meantime.
func (c *Engine) ended(ctx context.Context, box *Mailbox) {
	c.mu.Lock()
	delete(c.workers, box.Group)
	c.Core.UnfollowGroup(box.ID)
	c.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	c.Moved.Fire() // release the group's waiters
	if len(box.wake) > 0 {
		c.Kick(box.Group)
	}
}

// ExpectReply has a group followed, even after Defer, because this device has written to it.
func (c *Engine) ExpectReply(fx *core.Effects, id ident.GroupID) {
	c.Hurry(id)
	if c.deferred {
		fx.Then(func() { c.Kick(id) })
	}
}
