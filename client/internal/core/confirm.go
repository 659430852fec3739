package core

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
)

// Followed is a mailbox that subscriptions bring in. Its owner keeps the cursor and the Unconfirmed, and
// moves them in the transactions in which it takes envelopes in.
type Followed struct {
	Mailbox func() ident.MailboxID // a device that is being linked learns later whose it is
	// Reader says which namespaces are followed, and with which key; none: nothing is for now.
	Reader func() (Reader, error)
	Load   func(*store.Tx) (Unconfirmed, envelope.Seq, error)
	Save   func(*store.Tx, Unconfirmed, envelope.Seq) error
	// Moved fires when the cursor has moved.
	Moved *notify.Broadcast
	// Unproven is for a mailbox whose first cursor is one node's word: if no other replica has come as far,
	// it is read from the beginning.
	Unproven bool
}

// Confirmer compares what the subscriptions to a mailbox gave with other replicas. Where they differ it goes
// back, and the mailbox is read again elsewhere.
type Confirmer struct {
	core *Core
	of   Followed

	mu    sync.Mutex
	node  ident.NodeID            // where the subscription under way ends
	leave context.CancelCauseFunc // ends it; nil: there is none

	comparing chan struct{} // held by the one comparison at a time
	returning sync.Mutex    // held while the cursor goes back: no subscription begins
}

// Confirmer returns the Confirmer of a mailbox.
func (c *Core) Confirmer(f Followed) *Confirmer {
	return &Confirmer{core: c, of: f, comparing: make(chan struct{}, 1)}
}

// ErrReread ends a subscription whose replica gave something else than the others have.
var ErrReread = errors.New("reading again from another replica")

// Aborted reports whether what the subscription of ctx gave is to be read again: none of it may be applied
// any more.
func Aborted(ctx context.Context) bool { return context.Cause(ctx) == ErrReread }

// Begin returns the context of a new subscription, and what ends it.
func (f *Confirmer) Begin(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, stop := context.WithCancelCause(ctx)
	f.returning.Lock()
	defer f.returning.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.node, f.leave = ident.NodeID{}, stop
	return ctx, stop
}

// Abort ends the subscription under way, of which nothing is applied any more. Before the cursor moves
// elsewhere it is called in the transaction that moves it.
func (f *Confirmer) Abort() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.leave != nil {
		f.leave(ErrReread)
	}
}

// Noting is sign that notes the replica at which the subscription ends.
func (f *Confirmer) Noting(sign SignFunc) SignFunc {
	return Observing(sign, func(to ident.NodeID) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.node = to
	})
}

func (f *Confirmer) source() ident.NodeID {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.node
}

// Advance moves tail and cursor behind an envelope that the subscription gave.
func (f *Confirmer) Advance(t *Unconfirmed, cursor *envelope.Seq, e envelope.Envelope) {
	if e.Seq > *cursor {
		t.Add(f.of.Mailbox(), f.source(), e)
		*cursor = e.Seq
	}
}

const (
	// idleCheckFirst is how long nothing comes until another replica is asked whether that is true; the time
	// doubles with each such look, up to idleCheckMax.
	idleCheckFirst = 2 * time.Minute
	idleCheckMax   = time.Hour
	// deliveryTimeout is how long what another replica has already may take to come.
	deliveryTimeout = 5 * time.Second
	// rounds bounds the comparisons of one Confirm.
	rounds = 8
)

// Run compares what came with other replicas until ctx ends. What comes together is compared together.
func (f *Confirmer) Run(ctx context.Context) {
	for quiet := idleCheckFirst; ctx.Err() == nil; {
		moved := f.of.Moved.Watch()
		if f.unconfirmed() == 0 {
			t := time.NewTimer(retry.Jitter(quiet/2, quiet))
			select {
			case <-moved:
				t.Stop()
				continue
			case <-t.C:
				quiet = min(2*quiet, idleCheckMax)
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

// Confirm returns once another replica than the one that is followed has what was applied, and nothing more.
// Where they differ, what was not confirmed is read again from another replica; what is known already changes
// nothing.
//
// Errors: Unavailable (no other replica could be asked), Stale, Denied and Unauthenticated (the key is not
// the newest), ctx's, those of the store.
func (f *Confirmer) Confirm(ctx context.Context) error {
	select {
	case f.comparing <- struct{}{}:
		defer func() { <-f.comparing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for range rounds {
		giver := f.source()
		verdict, cursor, err := f.compare(ctx)
		switch {
		case err != nil || verdict == Agrees:
			return err
		case verdict == Beyond:
			wait, stop := context.WithTimeout(ctx, deliveryTimeout)
			err := f.WaitCursor(wait, cursor+1)
			stop()
			if err == nil || giver == (ident.NodeID{}) && ctx.Err() == nil {
				continue // no replica was asked for what is missing yet
			}
		}
		if ctx.Err() != nil {
			break
		}
		f.core.Log.Warn("a storage node disagrees with the other replicas; reading again from another",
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

// AgreesAt compares once, and reports whether another replica than the one that is followed has what was applied
// up to cursor, and nothing more. Unlike Confirm, it draws no conclusion from a difference.
func (f *Confirmer) AgreesAt(ctx context.Context, cursor envelope.Seq) bool {
	select {
	case f.comparing <- struct{}{}:
		defer func() { <-f.comparing }()
	case <-ctx.Done():
		return false
	}
	if f.source().IsZero() {
		return false // any replica could be the one that will be followed
	}
	verdict, at, err := f.compare(ctx)
	return err == nil && verdict == Agrees && at == cursor
}

// ConfirmEarly is TryConfirm that, like AgreesAt, draws no conclusion from a difference.
func (f *Confirmer) ConfirmEarly(ctx context.Context) {
	if f.unconfirmed() > 0 {
		ctx, stop := context.WithTimeout(ctx, deliveryTimeout)
		defer stop()
		f.AgreesAt(ctx, 0)
	}
}

// compare asks other replicas for their word on what was applied up to the cursor.
func (f *Confirmer) compare(ctx context.Context) (v Verdict, cursor envelope.Seq, err error) {
	r, err := f.of.Reader()
	if err != nil || len(r.Namespaces) == 0 {
		return Agrees, 0, err
	}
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
	v, err = f.core.Compare(ctx, r, t, cursor, f.source())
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

// rewind goes back to where the replicas agreed, and follows the mailbox at another one.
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

// TryConfirm asks another replica for what came just now, if there is anything that none has confirmed and
// one answers soon.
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
