package inbox

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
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
	// retryAfter is the least time between two looks at a sender's certificates that proved nothing.
	retryAfter = 5 * time.Second
	// settled is how old a message is before certificates that do not bear it out prove that it is forged:
	// replicas know a new one a moment after whoever made it.
	settled = 10 * time.Second
)

// lookups says at whose certificates the device looks, since mail in their name is kept.
type lookups struct {
	mu    sync.Mutex
	over  map[ident.AccountID]bool // the first look is
	moved notify.Broadcast         // something is to be looked at, or a first look is over
}

// begin reports whether nobody looks at an account's certificates yet; the caller does then, until end.
func (l *lookups) begin(id ident.AccountID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, under := l.over[id]; under {
		return false
	}
	l.over[id] = false
	return true
}

// first notes that the first look at an account's certificates is over.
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
	l.moved.Fire() // something may have come since the last look
}

// open reports whether the first look at an account's certificates is still to come, or under way.
func (l *lookups) open(id ident.AccountID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.over[id]
}

// Verify looks again at what is kept in the name of people this account has to do with: somebody may be one
// of them now.
func (c *Inbox) Verify() { c.lookups.moved.Fire() }

// unverifiedSenders returns the people in whose name something is kept that may yet be proven.
func (c *Inbox) unverifiedSenders() (out []ident.AccountID, err error) {
	err = c.core.View(func(tx *store.Tx) error {
		out = tx.UnverifiedSenders()
		return tx.Err()
	})
	return out, err
}

// runVerifier looks at the certificates of those in whose name mail is kept, until ctx ends.
func (c *Inbox) runVerifier(ctx context.Context) {
	var senders sync.WaitGroup
	defer senders.Wait()
	room := make(chan struct{}, maxLookups)
	for ctx.Err() == nil {
		moved := c.lookups.moved.Watch()
		claimed, err := c.unverifiedSenders()
		if err != nil {
			c.core.Log.Debug("unverified mail not read", "error", err)
		}
		for _, id := range claimed {
			if c.lookups.begin(id) {
				senders.Go(func() { c.verify(ctx, id, room) })
			}
		}
		select {
		case <-moved:
		case <-ctx.Done():
		}
	}
}

// verify looks at one account's certificates until nothing is kept in its name, less and less often. Whoever
// writes in its name makes it no busier: the pause outlasts what is kept.
func (c *Inbox) verify(ctx context.Context, id ident.AccountID, room chan struct{}) {
	defer c.lookups.end(id)
	for pause := time.Duration(0); ctx.Err() == nil; {
		select {
		case room <- struct{}{}:
		case <-ctx.Done():
			return
		}
		proven, left, err := c.fetchCerts(ctx, id)
		<-room
		c.lookups.first(id)
		if err != nil {
			c.core.Log.Debug("sender not verified", "error", err)
		}
		if proven && left == 0 {
			return
		}
		pause = max(retry.NextDelay(pause, err), retryAfter)
		retry.Sleep(ctx, pause)
		if claimed, err := c.unverifiedSenders(); err == nil && !slices.Contains(claimed, id) {
			return
		}
	}
}

// fetchCerts reads an account's certificates, on the word of two replicas, and settles what is kept in its
// name.
func (c *Inbox) fetchCerts(ctx context.Context, id ident.AccountID) (proven bool, left int, err error) {
	p, err := c.people.Lookup(id)
	if err != nil {
		return false, 0, err
	}
	within, stop := stall.WithTimeout(ctx, people.VerifyTimeout)
	defer stop()
	err = c.people.Fetch(within, id, p.CertsHead)
	if err != nil && !core.IsGone(err) {
		return false, 0, err
	}
	before := unixms.Of(c.core.Net.Now().Add(-settled))
	err = c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		proven, left, err = c.applyVerified(tx, fx, id, nil, before)
		if err != nil {
			return err
		}
		return c.queueReceipts(tx, fx)
	})
	return proven, left, err
}

// applyVerified applies what is kept in an account's name and proven by its certificates: those of chain, or
// if it is nil those that are known. What these do not bear out is forged if it was stored before an instant.
// left is how much is still open. An error is one of the store.
func (c *Inbox) applyVerified(tx *store.Tx, fx *core.Effects, id ident.AccountID, chain *account.Chain,
	before unixms.Time) (proven bool, left int, err error) {
	for _, claim := range tx.UnverifiedFrom(id) {
		e, err := envelope.DecodeEnvelope(claim.Envelope)
		if err != nil {
			tx.DropUnverified(claim.Seq)
			continue
		}
		o := opened{env: e}
		c.core.Keys.Read(func(s *account.State) { o.in, o.err = s.Open(e, c.chains(tx, chain)) })
		switch {
		case fault.KindOf(o.err) == fault.NotFound:
			tx.DropUnverifiedEnvelope(e.Seq)
		case o.err == nil && !o.in.Verified && e.StoredAt >= before:
			left++
		default:
			tx.DropUnverified(e.Seq)
			if o.err != nil || !o.in.Verified {
				c.core.Log.Debug("forged message dropped", "sender", core.Short(id), "error", o.err)
				continue
			}
			proven = true
			if err := c.applyMail(tx, fx, &o); err != nil {
				return proven, left, err
			}
		}
	}
	return proven, left, tx.Err()
}

// holdUnverified keeps mail whose sender is not proven, apart from all conversations.
func (c *Inbox) holdUnverified(tx *store.Tx, fx *core.Effects, m *Mail) error {
	env := m.Envelope
	text := m.Body.GetText().GetText()
	if m.Sender == c.core.Me || c.convs.IsCleared(&store.Message{Conversation: m.Sender.String(),
		MailboxSeq: env.Seq, StoredAt: env.StoredAt}) {
		return tx.Err() // the account's own certificates lie before it, in the same mailbox
	}
	tx.AddUnverified(store.UnverifiedMessage{Seq: env.Seq, Sender: m.Sender, Text: text,
		SentAt: content.Capped(m.SentAt, env.StoredAt), ReceivedAt: unixms.Of(fx.Now),
		Envelope: env.Encode()})
	if text != "" {
		id := m.Sender
		fx.Emit(core.Event{Kind: core.EventContact, Contact: &id})
	}
	if m.From.Approved || m.From.Named {
		fx.Then(c.Verify)
	}
	return tx.Err()
}

// awaitVerified returns once the certificates of everybody in whose name mail is kept were looked at, or
// that takes too long.
func (c *Inbox) awaitVerified(ctx context.Context) {
	ctx, stop := stall.WithTimeout(ctx, people.VerifyTimeout)
	defer stop()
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
