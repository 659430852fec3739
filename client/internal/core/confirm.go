package core

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
)

// Followed describes a mailbox that is read by subscription. Its owner stores the cursor and the Unconfirmed,
// and updates them in the transactions that apply envelopes.
type Followed struct {
	Mailbox func() ident.MailboxID // a func, since a device that is being linked learns its account later
	// Reader returns the followed namespaces and their key. No namespaces: nothing is followed at present.
	Reader func() (Reader, error)
	Load   func(*store.Tx) (Unconfirmed, envelope.Seq, error)
	Save   func(*store.Tx, Unconfirmed, envelope.Seq) error
	// Moved fires when the cursor has moved.
	Moved *notify.Broadcast
	// Unproven marks a mailbox whose initial cursor came from a single node. If no other replica has reached
	// that cursor, the mailbox is read from the beginning.
	Unproven bool
	// Alike, if not nil, returns how many mailboxes of this kind are followed. They share the traffic of idle checks.
	Alike func() int
}

// Confirmer checks the envelopes from a mailbox's subscriptions against other replicas. On a mismatch it
// rewinds the cursor, and the mailbox is read again from another replica.
type Confirmer struct {
	core *Core
	of   Followed

	mu    sync.Mutex
	node  ident.NodeID            // storage node of the current subscription
	leave context.CancelCauseFunc // cancels it; nil: there is none

	sourced   notify.Broadcast             // fires when node is set
	resumedAt atomic.Pointer[envelope.Seq] // the cursor before the first envelope of this run

	comparing chan struct{}             // serializes comparisons
	begun     atomic.Uint64             // counts the comparisons
	agreed    atomic.Pointer[agreement] // nil if the last one has failed or found a difference
	returning sync.Mutex                // held during a rewind, so that no subscription starts
}

// Confirmer returns the Confirmer of a mailbox.
func (c *Core) Confirmer(f Followed) *Confirmer {
	return &Confirmer{core: c, of: f, comparing: make(chan struct{}, 1)}
}

// ErrReread cancels a subscription whose replica disagrees with the others.
var ErrReread = errors.New("reading again from another replica")

// Aborted reports whether the subscription of ctx was canceled for a reread. Its remaining envelopes must not
// be applied.
func Aborted(ctx context.Context) bool { return context.Cause(ctx) == ErrReread }

// Begin returns the context and cancel function for a new subscription.
func (f *Confirmer) Begin(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, stop := context.WithCancelCause(ctx)
	f.returning.Lock()
	defer f.returning.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.node, f.leave = ident.NodeID{}, stop
	return ctx, stop
}

// Abort cancels the current subscription, so that none of its remaining envelopes are applied. Call it in any
// transaction that repositions the cursor.
func (f *Confirmer) Abort() {
	f.agreed.Store(nil)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.leave != nil {
		f.leave(ErrReread)
	}
}

// NoteSource records the subscription's storage node.
func (f *Confirmer) NoteSource(node ident.NodeID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.node = node
	f.sourced.Fire()
}

// WaitSource returns once the subscription's storage node is known. Errors: ctx's.
func (f *Confirmer) WaitSource(ctx context.Context) error {
	for {
		sourced := f.sourced.Watch()
		if !f.source().IsZero() {
			return nil
		}
		select {
		case <-sourced:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (f *Confirmer) source() ident.NodeID {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.node
}

// Advance moves t and cursor past an envelope from the subscription.
func (f *Confirmer) Advance(t *Unconfirmed, cursor *envelope.Seq, e envelope.Envelope) {
	if e.Seq > *cursor {
		f.resumedAt.CompareAndSwap(nil, new(*cursor))
		t.Add(f.of.Mailbox(), f.source(), e)
		*cursor = e.Seq
	}
}

const (
	// idleCheckFirst is how long a mailbox may be idle before another replica is asked to confirm that. The
	// interval doubles after each check, up to idleCheckMax.
	idleCheckFirst = 2 * time.Minute
	idleCheckMax   = time.Hour
	// deliveryTimeout is how long an envelope that another replica already has may take to arrive.
	deliveryTimeout = 5 * time.Second
	slowDelivery    = 30 * time.Second // the same behind long queues
	// rounds bounds the comparisons of one Confirm.
	rounds = 8
)

// Run confirms received envelopes with other replicas, in batches, until ctx ends.
func (f *Confirmer) Run(ctx context.Context) {
	for quiet := idleCheckFirst; ctx.Err() == nil; {
		moved := f.of.Moved.Watch()
		if f.unconfirmed() == 0 {
			if f.of.Alike != nil {
				quiet = max(quiet, min(time.Duration(f.of.Alike())*idleCheckFirst, idleCheckMax))
			}
			t := time.NewTimer(retry.Jitter(quiet/2, quiet))
			select {
			case <-moved:
				t.Stop()
				continue
			case <-t.C:
				quiet = retry.Double(quiet, 0, idleCheckMax)
			case <-ctx.Done():
				t.Stop()
				return
			}
		} else {
			quiet = idleCheckFirst
			retry.Sleep(ctx, f.core.Tunables.Confirm)
		}
		if err := f.Confirm(ctx); err != nil && ctx.Err() == nil {
			f.core.Log.Debug("mailbox not compared", "error", err)
			retry.Sleep(ctx, f.core.Tunables.Confirm)
		}
	}
}

// unconfirmed returns how far the cursor is beyond what another replica has confirmed.
func (f *Confirmer) unconfirmed() (n envelope.Seq) {
	f.core.View(func(tx *store.Tx) error {
		t, cursor, err := f.of.Load(tx)
		n = cursor - min(t.From, cursor)
		return err
	})
	return n
}

// Confirm returns once a replica other than the followed one has confirmed the envelopes applied so far, and those that
// it holds now are applied. On a mismatch, the unconfirmed part is read again from another replica; duplicates have no effect.
//
// Errors: Unavailable (no other replica could be asked), Stale, Denied and Unauthenticated (the key is not
// the newest), ctx's, those of the store.
func (f *Confirmer) Confirm(ctx context.Context) error {
	return f.ConfirmSince(ctx, f.Mark(), math.MaxUint64)
}

// Mark returns a mark of the present for ConfirmSince.
func (f *Confirmer) Mark() uint64 { return f.begun.Load() }

// agreedSince reports whether the envelopes up to cursor are confirmed, and so are all that another replica held after a mark.
func (f *Confirmer) agreedSince(mark uint64, cursor envelope.Seq) bool {
	a := f.agreed.Load()
	return a != nil && a.complete > mark && a.cursor >= cursor
}

// cursor returns the sequence number up to which the mailbox has been applied.
func (f *Confirmer) cursor() envelope.Seq {
	return Load(f.core, func(tx *store.Tx) envelope.Seq {
		_, cursor, _ := f.of.Load(tx) // a comparison reports the failure
		return cursor
	})
}

// ConfirmSince is Confirm, but accepts a comparison that began after a mark. end is the last sequence number of the mailbox
// at that time or later, according to its leader. The envelopes that were applied after it may stay unconfirmed.
func (f *Confirmer) ConfirmSince(ctx context.Context, mark uint64, end envelope.Seq) error {
	applied := min(f.cursor(), end)
	select {
	case f.comparing <- struct{}{}:
		defer func() { <-f.comparing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if f.agreedSince(mark, applied) {
		return nil
	}
	for range rounds {
		giver := f.source()
		verdict, cursor, err := f.compare(ctx)
		switch {
		case err != nil || verdict == Agrees || f.agreedSince(mark, applied):
			return err
		case verdict == Beyond:
			wait, stop := context.WithTimeout(ctx, f.DeliveryTime())
			err := f.WaitCursor(wait, cursor+1)
			stop()
			if err == nil || giver == (ident.NodeID{}) && ctx.Err() == nil {
				continue // without a subscription, no replica is at fault yet
			}
		}
		if ctx.Err() != nil {
			break
		}
		level := slog.LevelWarn
		if verdict == Differs && f.hasOldTail() { // another device may have deleted a part of it since
			level = slog.LevelDebug
		}
		f.core.Log.Log(ctx, level, "a storage node disagrees with the other replicas; reading again from another",
			"node", f.source().Short())
		if err := f.rewind(verdict); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fault.New(fault.Unavailable, "compare mailbox", "the replicas disagree, or mail arrives faster "+
		"than %d comparisons can follow", rounds)
}

// hasOldTail reports whether envelopes from an earlier run are unconfirmed.
func (f *Confirmer) hasOldTail() bool {
	return Load(f.core, func(tx *store.Tx) bool {
		t, cursor, err := f.of.Load(tx)
		if at := f.resumedAt.Load(); at != nil {
			cursor = *at
		}
		return err == nil && t.From < cursor
	})
}

// DeliveryTime returns the timeout for a push, after which its replica counts as withholding it.
func (f *Confirmer) DeliveryTime() time.Duration {
	if s := f.core.Net.Status(); s.Busy || s.Receiving {
		return slowDelivery
	}
	return deliveryTimeout
}

// CompareOnce does the first comparison of a later ConfirmSince. It does not act on a mismatch.
func (f *Confirmer) CompareOnce(ctx context.Context, mark uint64) {
	applied := f.cursor()
	select {
	case f.comparing <- struct{}{}:
		defer func() { <-f.comparing }()
	case <-ctx.Done():
		return
	}
	// Without a source, any replica could be the one that will be followed.
	if !f.source().IsZero() && !f.agreedSince(mark, applied) {
		_, _, _ = f.compare(ctx) // ConfirmSince repeats it
	}
}

// ConfirmEarly is TryConfirm that, like CompareOnce, does not act on a mismatch.
func (f *Confirmer) ConfirmEarly(ctx context.Context) {
	if f.unconfirmed() > 0 {
		ctx, stop := context.WithTimeout(ctx, deliveryTimeout)
		defer stop()
		f.CompareOnce(ctx, f.Mark())
	}
}

// compare checks the envelopes applied up to the cursor against other replicas.
func (f *Confirmer) compare(ctx context.Context) (v Verdict, cursor envelope.Seq, err error) {
	r, err := f.of.Reader()
	if err != nil || len(r.Namespaces) == 0 {
		return Agrees, 0, err
	}
	number := f.begun.Add(1)
	before := f.agreed.Swap(nil)
	var end envelope.Seq
	defer func() {
		if err == nil {
			f.agreed.Store(before.after(number, v, cursor, end))
		}
	}()
	var t Unconfirmed
	if err := f.core.UpdateLazy(func(tx *store.Tx, _ *Effects) (err error) {
		if t, cursor, err = f.of.Load(tx); err == nil && t.From < cursor {
			t.Mark(cursor)
			err = f.of.Save(tx, t, cursor)
		}
		return err
	}); err != nil {
		return v, cursor, err
	}
	v, end, err = f.core.Compare(ctx, r, t, cursor, f.source())
	if err != nil || v != Agrees && v != Beyond || t.From >= cursor {
		return v, cursor, err
	}
	return v, cursor, f.core.UpdateLazy(func(tx *store.Tx, _ *Effects) error {
		t, now, err := f.of.Load(tx)
		if err == nil && t.Confirm(cursor) {
			err = f.of.Save(tx, t, now)
		}
		return err
	})
}

// rewind resets the cursor to the last confirmed position and resubscribes at another replica.
func (f *Confirmer) rewind(v Verdict) error {
	f.returning.Lock()
	defer f.returning.Unlock()
	f.mu.Lock()
	node, leave := f.node, f.leave
	f.mu.Unlock()
	if leave != nil {
		leave(ErrReread)
	}
	f.core.Net.Elsewhere(f.of.Mailbox(), node)
	return f.core.Update(func(tx *store.Tx, _ *Effects) error {
		t, _, err := f.of.Load(tx)
		if err != nil {
			return err
		}
		if v == Ahead && f.of.Unproven {
			t.From = 0
		}
		return f.of.Save(tx, Unconfirmed{From: t.From}, t.From)
	})
}

// WaitCursor returns once the cursor has reached seq. Errors: ctx's.
func (f *Confirmer) WaitCursor(ctx context.Context, seq envelope.Seq) error {
	for {
		moved := f.of.Moved.Watch()
		var at envelope.Seq
		if err := f.core.View(func(tx *store.Tx) (err error) {
			_, at, err = f.of.Load(tx)
			return err
		}); err != nil || at >= seq {
			return err
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// TryConfirm has another replica confirm any unconfirmed envelopes, waiting at most deliveryTimeout.
func (f *Confirmer) TryConfirm(ctx context.Context) {
	if online, _ := f.core.Link.Get(); !online || f.unconfirmed() == 0 {
		return
	}
	ctx, stop := context.WithTimeout(ctx, deliveryTimeout)
	defer stop()
	if err := f.Confirm(ctx); err != nil {
		f.core.Log.Debug("mailbox not compared", "error", err)
	}
}
