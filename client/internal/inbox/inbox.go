// Package inbox receives mail. It subscribes to the account's mailbox, decrypts envelopes, and passes them in
// order to the handler of their kind (hooks.go). The cursor advances in the same transaction.
//
// A message counts only if its sender's generation did when it was stored (sender.go). Any other is held outside
// conversations (verify.go), and delays no other mail. The package owns the rows of those unverified messages.
package inbox

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

var ownNamespaces = []envelope.Namespace{envelope.Inbox, envelope.Sync, envelope.Certs}

// Inbox applies the envelopes in the account's own mailbox.
type Inbox struct {
	Hooks Hooks

	core      *core.Core
	people    *people.People
	convs     *conv.Conversations
	confirmer *core.Confirmer // confirms received envelopes
	lookups   lookups
	syncs     jobs.Shared
	rewinds   atomic.Int32  // calls of Rewind
	syncedTo  atomic.Uint64 // the last sequence number that the mailbox had at the start of the last Sync
	reread    atomic.Bool   // see SyncAfterReread
	aheadAt   time.Time     // when Hooks.ReadAhead last succeeded
}

// New returns an Inbox.
func New(c *core.Core, p *people.People, r *conv.Conversations) *Inbox {
	in := &Inbox{core: c, people: p, convs: r, lookups: lookups{over: map[ident.AccountID]bool{},
		idle: map[ident.AccountID]bool{}, room: make(chan struct{}, maxLookups)}}
	in.confirmer = c.Confirmer(core.Followed{Mailbox: func() ident.MailboxID { return c.Mailbox },
		Moved: &c.Moved,
		Reader: func() (core.Reader, error) {
			key, err := c.Keys.Authority()
			return core.Reader{Mailbox: c.Mailbox, Namespaces: ownNamespaces, Key: key}, err
		},
		Load: func(tx *store.Tx) (core.Unconfirmed, envelope.Seq, error) {
			t, cursor := core.UnconfirmedOf(tx)
			return t, cursor, tx.Err()
		},
		Save: func(tx *store.Tx, t core.Unconfirmed, cursor envelope.Seq) error {
			core.SetUnconfirmed(tx, t, cursor)
			return tx.Err()
		}})
	return in
}

// Run subscribes to the account's mailbox from the stored cursor, and resubscribes until ctx ends.
func (c *Inbox) Run(ctx context.Context) error {
	var beside sync.WaitGroup
	defer beside.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	beside.Go(func() { c.confirmer.Run(ctx) })
	beside.Go(func() {
		for c.core.WaitCopied(ctx, true) {
			c.confirmer.Abort()
			if !c.core.WaitCopied(ctx, false) {
				return
			}
		}
	})
	delay := time.Duration(0)
	c.core.WentOffline(nil)
	interrupted := false
	for ctx.Err() == nil {
		live, err := c.subscribeOnce(ctx, interrupted)
		if errors.Is(err, core.ErrReread) {
			interrupted = interrupted && !live
			c.reread.Store(true)
			c.core.Wake()
			continue
		}
		if broken, ok := errors.AsType[*core.StoreError](err); ok {
			return broken.Cause
		}
		if ctx.Err() != nil {
			break
		}
		interrupted = true
		if live {
			delay = 0
			c.core.ScheduleRestoreCheck()
			c.core.InvalidateFence()
		}
		c.core.Log.Debug("mailbox subscription ended", "error", err)
		c.core.WentOffline(err)
		if errors.Is(err, fault.Stale) || errors.Is(err, fault.Denied) ||
			errors.Is(err, fault.Unauthenticated) {
			// The account may have a new generation. If that excludes this device, the failure is permanent.
			if cerr := c.core.CatchUpOwn(ctx, core.HeadOf(err)); cerr != nil {
				err = cerr
			} else {
				delay = 0
			}
			if out := c.core.Keys.CheckActive("receive"); out != nil {
				c.core.Link.Fail(out)
				c.core.WaitActive(ctx)
				continue
			}
		}
		if c.core.Restoring() {
			delay = 2 * time.Second // another device may have to come online first
		}
		delay = min(retry.NextDelay(delay, err), 10*time.Second)
		retry.Sleep(ctx, delay)
	}
	return ctx.Err()
}

// WasReread reports whether SyncAfterReread has work.
func (c *Inbox) WasReread(*store.Tx) bool { return c.reread.Load() }

// SyncAfterReread syncs because the mailbox is being read again: another device may have compacted deltas into a snapshot and
// deleted them.
func (c *Inbox) SyncAfterReread(ctx context.Context) error {
	c.reread.Store(false)
	err := c.Sync(ctx)
	if err != nil {
		c.reread.Store(true)
	}
	return err
}

// subscribeOnce runs one subscription until it ends, and reports whether it got as far as subscribing. interrupted
// is set if the cluster has ended or refused the last one.
func (c *Inbox) subscribeOnce(ctx context.Context, interrupted bool) (bool, error) {
	var live atomic.Bool
	ctx, stop := c.confirmer.Begin(ctx)
	defer stop(nil)
	key, err := c.core.Keys.Authority()
	if err != nil {
		return false, err
	}
	queue := make(chan envelope.Envelope, core.MaxBatch)
	done := make(chan error, 1)
	go func() {
		done <- c.applyQueue(ctx, queue)
		stop(nil) // resubscribe after a failure, even if no further envelope arrives
	}()
	build := func() []byte {
		sub := envelope.Subscribe{Mailbox: c.core.Mailbox, Authority: key.Public(), Namespaces: ownNamespaces,
			Cursor: c.core.Cursor()}
		return sub.Encode()
	}
	handle := func(e envelope.Envelope) error {
		select {
		case queue <- e:
			return nil
		case err := <-done:
			done <- err
			return err
		}
	}
	established := func(replica ident.NodeID) {
		if !live.Swap(true) && interrupted {
			// A check since the last connection may have been answered by the cluster as it was before a restore.
			c.core.ScheduleRestoreCheck()
		}
		c.confirmer.NoteSource(replica) // before the client is reported online
		c.core.WentOnline()
	}
	err = c.core.Subscribe(ctx, c.core.Mailbox, build, key, established, handle)
	close(queue)
	if terr := <-done; terr != nil {
		return live.Load(), terr
	}
	if context.Cause(ctx) == core.ErrReread {
		return live.Load(), core.ErrReread
	}
	return live.Load(), err
}

// applyQueue applies envelopes until queue is closed, batching those that are already waiting.
func (c *Inbox) applyQueue(ctx context.Context, queue <-chan envelope.Envelope) error {
	return core.Drain(queue, func(batch []envelope.Envelope) error { return c.applyBatch(ctx, batch) })
}

// applyBatch applies envelopes in order. A certificate ends a segment, because later envelopes may be sealed to
// the generation that it starts.
func (c *Inbox) applyBatch(ctx context.Context, batch []envelope.Envelope) error {
	return core.InSegments(ctx, batch, envelope.Certs, c.applySegment, c.applyCert)
}

// applyCert adopts the generation of a certificate that was pushed.
func (c *Inbox) applyCert(ctx context.Context, e envelope.Envelope) error {
	known := false
	c.core.Keys.Read(func(s *account.State) { known = s.CertsHead() >= e.Seq })
	if !known {
		if err := c.core.CatchUpOwn(ctx, e.Seq); err != nil {
			return err
		}
	}
	return c.core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		if !core.Aborted(ctx) {
			c.advanceCursor(tx, []envelope.Envelope{e})
		}
		return tx.Err()
	})
}

// applySegment opens envelopes, and applies them in as few transactions as maxSenders allows.
func (c *Inbox) applySegment(ctx context.Context, envs []envelope.Envelope) error {
	if len(envs) == 0 {
		return nil
	}
	c.core.Advance()
	all := make([]opened, 0, len(envs))
	cursor := c.core.Cursor()
	for _, e := range envs {
		if e.Seq <= cursor {
			continue // a resumed subscription may repeat envelopes that were in flight
		}
		all = append(all, opened{env: e})
	}
	if len(all) == 0 {
		return nil
	}
	if err := c.open(all); err != nil {
		return &core.StoreError{Cause: err}
	}
	if err := c.checkSenders(ctx, all); err != nil {
		return err
	}
	c.prepareCredentials(ctx, all)
	c.lookAhead(ctx, all)
	for len(all) > 0 {
		c.core.Tunables.Yield()
		n := firstPart(all)
		if err := c.applyOpened(ctx, all[:n]); err != nil {
			return err
		}
		all = all[n:]
	}
	return nil
}

// applyOpened applies envelopes in one transaction, and then publishes the events.
func (c *Inbox) applyOpened(ctx context.Context, all []opened) error {
	envs := make([]envelope.Envelope, len(all))
	for i := range all {
		envs[i] = all[i].env
	}
	return c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		if core.Aborted(ctx) {
			return nil
		}
		for i := range all {
			if err := c.apply(tx, fx, &all[i]); err != nil {
				return err
			}
		}
		for _, o := range slices.Backward(all) {
			// An envelope that does not open may have been forged by a node.
			if o.err == nil && c.core.NoteLandmark(tx, core.MetaLandmarkRead, &o.env) {
				break
			}
		}
		c.advanceCursor(tx, envs)
		c.countMail(tx, fx, all)
		return c.queueReceipts(tx, fx)
	})
}

// Rewind reads the mailbox again from its start, because a restored cluster may have reused sequence numbers.
// Messages that are already here are recognized by their IDs.
func (c *Inbox) Rewind(tx *store.Tx, fx *core.Effects) error {
	var first envelope.Seq
	c.core.Keys.Read(func(s *account.State) { first = s.FirstSeq() })
	c.confirmer.Abort()
	core.SetUnconfirmed(tx, core.Unconfirmed{From: first}, first)
	c.rewinds.Add(1)
	fx.Then(c.confirmer.Abort) // a subscription may have begun at the old cursor meanwhile
	return tx.Err()
}

// advanceCursor moves the cursor past the applied envelopes.
func (c *Inbox) advanceCursor(tx *store.Tx, envs []envelope.Envelope) {
	t, cursor := core.UnconfirmedOf(tx)
	for _, e := range envs {
		c.confirmer.Advance(&t, &cursor, e)
	}
	core.SetUnconfirmed(tx, t, cursor)
}

// ConfirmAfter calls sync, and then Confirm unless a comparison during sync has made that unnecessary.
func (c *Inbox) ConfirmAfter(ctx context.Context, sync func(context.Context) error) error {
	mark := c.confirmer.Mark()
	if err := sync(ctx); err != nil {
		return err
	}
	return c.confirmSince(ctx, mark, envelope.Seq(c.syncedTo.Load()))
}

func (c *Inbox) confirmSince(ctx context.Context, mark uint64, end envelope.Seq) error {
	return c.core.WithNewest(ctx, func() error { return c.confirmer.ConfirmSince(ctx, mark, end) })
}

// Confirm returns once a second replica has exactly the envelopes that were applied. Errors: those of
// core.Confirmer.
func (c *Inbox) Confirm(ctx context.Context) error {
	return c.core.WithNewest(ctx, func() error { return c.confirmer.Confirm(ctx) })
}

// TryConfirm confirms recent envelopes with a second replica, if one answers quickly. The shared documents never
// refer to an unconfirmed sequence number.
func (c *Inbox) TryConfirm(ctx context.Context) { c.confirmer.TryConfirm(ctx) }
