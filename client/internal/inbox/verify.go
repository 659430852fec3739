package inbox

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// maxLookups is how many senders' certificates are read at once.
	maxLookups = 4
	// retryAfter is the minimum interval between unsuccessful lookups of a sender's certificates.
	retryAfter = 5 * time.Second
	// settled is the age at which a message that its sender's certificates do not verify counts as forged. A new
	// certificate takes a moment to reach all replicas.
	settled = 10 * time.Second
)

// lookups tracks the certificate lookups for the claimed senders of held mail.
type lookups struct {
	mu    sync.Mutex
	over  map[ident.AccountID]bool // whether the first lookup has finished
	idle  map[ident.AccountID]bool // those of them that wait for their next attempt
	room  chan struct{}            // a semaphore of maxLookups
	moved notify.Broadcast         // a lookup is needed, or a first lookup finished
}

// begin records the start of an attempt.
func (l *lookups) begin(id ident.AccountID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.idle[id] {
		l.over[id] = false
	}
	delete(l.idle, id)
}

// pause records the end of an attempt that another has to follow.
func (l *lookups) pause(id ident.AccountID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.idle[id] = true
}

// keep ends the paused lookups of all accounts but these.
func (l *lookups) keep(ids []ident.AccountID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.idle {
		if !slices.Contains(ids, id) {
			delete(l.idle, id)
			delete(l.over, id)
		}
	}
}

// first records that the first lookup of an account has finished.
func (l *lookups) first(id ident.AccountID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.over[id] = true
	l.moved.Fire()
}

func (l *lookups) end(id ident.AccountID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.over, id)
	l.moved.Fire()
}

// open reports whether the first lookup of an account is pending or running.
func (l *lookups) open(id ident.AccountID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.over[id]
}

// running reports whether an account is being looked up.
func (l *lookups) running(id ident.AccountID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, under := l.over[id]
	return under
}

// retrying reports whether the first lookup of an account has left mail unverified.
func (l *lookups) retrying(id ident.AccountID) bool { return !l.open(id) }

// Verify wakes the job of VerifySender, because the claimed sender of held mail may have become known.
func (c *Inbox) Verify() { c.lookups.moved.Fire() }

// unverifiedSenders is awaitedSenders in a transaction of its own.
func (c *Inbox) unverifiedSenders() (out []ident.AccountID, err error) {
	err = c.core.View(func(tx *store.Tx) error {
		out = c.awaitedSenders(tx)
		return tx.Err()
	})
	return out, err
}

// SendersChanged returns a channel that is closed when the result of AwaitedSenders may have changed.
func (c *Inbox) SendersChanged() <-chan struct{} { return c.lookups.moved.Watch() }

// AwaitedSenders returns the keys of the accounts that VerifySender has to look up.
func (c *Inbox) AwaitedSenders(tx *store.Tx) map[string]bool {
	senders := c.awaitedSenders(tx)
	c.lookups.keep(senders)
	keys := map[string]bool{}
	for _, id := range senders {
		keys[id.String()] = false
	}
	return keys
}

var errUnverified = fault.New(fault.Unavailable, "verify sender", "its certificates do not verify its mail yet")

// VerifySender looks up the certificates of the claimed sender of held mail. Forged mail cannot raise the rate of lookups,
// because an attempt that fails lasts for retryAfter, even if that mail is dropped.
func (c *Inbox) VerifySender(ctx context.Context, key string) error {
	id, err := ident.ParseAccountID(key)
	if err != nil {
		return err
	}
	c.lookups.begin(id)
	select {
	case c.lookups.room <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	proven, left, err := c.fetchCerts(ctx, id)
	<-c.lookups.room
	c.lookups.first(id)
	if proven && left == 0 {
		c.lookups.end(id)
		return nil
	}
	_ = retry.Sleep(ctx, retryAfter) // it is the last step
	c.lookups.pause(id)
	return cmp.Or[error](err, errUnverified)
}

// fetchCerts fetches an account's certificates and applies its held mail. It drops mail as forged only after a second
// read, from the swarm's leader, has not verified it either.
func (c *Inbox) fetchCerts(ctx context.Context, id ident.AccountID) (proven bool, left int, err error) {
	ctx, stop := stall.WithTimeout(ctx, people.VerifyTimeout)
	defer stop()
	err = c.people.Check(ctx, id)
	if !people.Answered(err) {
		return false, 0, err
	}
	proven, left, err = c.applyHeld(ctx, id, 0)
	if err != nil || left == 0 {
		return proven, left, err
	}
	before := unixms.Of(c.core.Net.Now().Add(-settled))
	err = c.people.FetchCurrent(ctx, id)
	if !people.Answered(err) {
		return proven, left, err
	}
	provenNow, left, err := c.applyHeld(ctx, id, before)
	return proven || provenNow, left, err
}

// applyHeld runs applyVerified with the stored certificates of an account.
func (c *Inbox) applyHeld(ctx context.Context, id ident.AccountID, before unixms.Time) (proven bool, left int,
	err error) {
	replaced, err := c.fetchReplaced(ctx, id, 0)
	if err != nil {
		return false, 0, err
	}
	err = c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		proven, left, err = c.applyVerified(tx, fx, id, replaced, before)
		if err != nil {
			return err
		}
		return c.queueReceipts(tx, fx)
	})
	return proven, left, err
}

// mayAwaitReplay reports whether a restore of the cluster may have undone the certificates of mail that was stored at a
// time. Its sender then stores them again.
func (c *Inbox) mayAwaitReplay(tx *store.Tx, storedAt unixms.Time) bool {
	return storedAt < c.core.SuspectedAt(tx) && c.core.SuspectsRestore(tx)
}

// applyVerified applies the held mail of an account that its certificates verify. Of the other mail that was stored
// earlier than before, it drops the forged and keeps the text of the late; left counts the remainder. It returns only
// store errors.
func (c *Inbox) applyVerified(tx *store.Tx, fx *core.Effects, id ident.AccountID, replaced []replacedChain,
	before unixms.Time) (proven bool, left int, err error) {
	for _, claim := range tx.UnverifiedFrom(id) {
		o, err := c.openHeld(tx, claim)
		if err != nil {
			tx.DropUnverified(claim.Seq)
			continue
		}
		e := o.env
		o.replaced = replaced
		c.judge(tx, o)
		switch {
		case o.err == nil && o.in.Verified:
			proven = true
			tx.DropUnverified(e.Seq)
			if err := c.people.LearnSender(tx, fx, o.in, e.StoredAt); err != nil {
				return proven, left, err
			}
			if err := c.applyMail(tx, fx, o); err != nil {
				return proven, left, err
			}
		case o.err == nil && (o.unchecked || e.StoredAt >= before || c.mayAwaitReplay(tx, e.StoredAt)):
			left++
		case o.err == nil && o.in.Late && !hasText(o.in.Body): // a summary must not outlast its mail
			tx.DropUnverified(e.Seq)
		case o.err == nil && o.in.Late, fault.KindOf(o.err) == fault.NotFound:
			tx.DropUnverifiedEnvelope(e.Seq)
		default:
			tx.DropUnverified(e.Seq)
			c.core.Log.Debug("forged message dropped", "sender", core.Short(id), "error", o.err)
		}
	}
	return proven, left, tx.Err()
}

// CheckRequest reads the certificate log of a stranger whose mail the user has opened or is about to accept. If that
// fails, a job reads it later. It returns only store errors.
func (c *Inbox) CheckRequest(ctx context.Context, id ident.AccountID) error {
	p, err := c.people.Lookup(id)
	if err != nil || p.Approved && p.UncheckedAt == 0 {
		return nil //nolint:nilerr // an invalid ID has no request
	}
	due := false
	err = c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		p, err := c.people.Get(tx, id)
		if err != nil || c.people.Blocked(tx, id) {
			return err
		}
		due = c.people.Recheck(tx, &p) || len(tx.UnverifiedFrom(id)) > 0
		c.people.Save(tx, p)
		return tx.Err()
	})
	if online, _ := c.core.Link.Get(); err != nil || !due || !online {
		return err
	}
	if _, _, err := c.fetchCerts(ctx, id); err != nil {
		c.core.Log.Debug("request not checked", "error", err)
	}
	return nil
}

// AwaitVerified waits, up to a timeout, for the first lookup of every claimed sender of held mail.
func (c *Inbox) AwaitVerified(ctx context.Context) {
	ctx, stop := stall.WithTimeout(ctx, people.VerifyTimeout)
	defer stop()
	c.Verify() // what was just applied may have made a sender known
	for ctx.Err() == nil {
		moved := c.lookups.moved.Watch()
		claimed, err := c.unverifiedSenders()
		if err != nil || !slices.ContainsFunc(claimed, c.lookups.open) {
			return
		}
		select {
		case <-moved:
		case <-ctx.Done():
		}
	}
}
