package inbox

import (
	"context"
	"errors"
	"maps"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// sendersAtOnce limits the concurrent reads of certificate logs while mail waits for them.
const sendersAtOnce = 16

// authenticate completes the opening of mail with its sender's pinned chain. The store's lock is always taken before the
// keyring's.
func (c *Inbox) authenticate(tx *store.Tx, o *opened) {
	pinned := func(id ident.AccountID) *account.Chain {
		p, _ := c.people.Get(tx, id) // Finish rejects an invalid ID
		o.pinned = p.Certs
		return p.Certs
	}
	c.core.Keys.Read(func(s *account.State) {
		o.in, o.err = s.Finish(o.trial, pinned)
		if !errors.Is(o.err, fault.Unauthenticated) {
			return
		}
		// The pinned certificate may be a removed device's, so the mail is held until the log is read.
		o.in, o.err = s.Finish(o.trial, func(ident.AccountID) *account.Chain { return nil })
		if o.err == nil {
			o.in.Verified = false
		}
	})
}

// judge decides whether opened mail counts as its sender's, by what is known when it is applied.
func (c *Inbox) judge(tx *store.Tx, o *opened) {
	if o.err != nil || o.in == nil || o.in.Sender == c.core.Me {
		return
	}
	c.people.KeepPins(tx)
	p, err := c.people.Get(tx, o.in.Sender)
	if err != nil {
		return
	}
	if p.Certs != o.pinned {
		c.authenticate(tx, o)
	}
	switch {
	case o.err != nil:
	case !o.in.Verified:
		c.verifyWithOtherChains(o, &p)
	case c.people.Follows(tx, &p) && !p.Covers(o.env.StoredAt, c.core.NowMS()):
		o.in.Verified, o.unchecked = false, true
	}
	if o.err == nil && o.in.Verified && c.people.EndedOnLostCluster(&p, o.in.SenderG, o.env.StoredAt) {
		o.in.Verified, o.in.Late = false, true
	}
}

// checkSenders reads the certificate logs that judge needs for a batch. Holding the mail instead would show it as
// unverified meanwhile, and a long backlog would exceed the limit. That remains for senders whose log is unavailable.
func (c *Inbox) checkSenders(ctx context.Context, batch []opened) error {
	bySender := map[ident.AccountID][]*opened{}
	for i := range batch {
		if o := &batch[i]; o.in != nil {
			bySender[o.in.Sender] = append(bySender[o.in.Sender], o)
		}
	}
	if err := c.core.View(func(tx *store.Tx) error {
		maps.DeleteFunc(bySender, func(id ident.AccountID, mail []*opened) bool { return !c.awaitsLog(tx, id, mail) })
		return tx.Err()
	}); err != nil {
		return &core.StoreError{Cause: err}
	}
	if len(bySender) == 0 {
		return nil
	}
	within, stop := stall.WithTimeout(ctx, people.VerifyTimeout)
	defer stop()
	var g errgroup.Group
	g.SetLimit(sendersAtOnce)
	for id, mail := range bySender {
		g.Go(func() error { return c.checkSender(within, id, mail) })
	}
	if err := g.Wait(); err != nil {
		c.core.Log.Debug("sender's certificates not read", "error", err)
	}
	return context.Cause(ctx)
}

// awaitsLog reports whether mail should wait for its sender's log. Verified mail also waits behind earlier mail that only the log
// can verify, so that both are applied in order. Forged mail alone cannot cause a wait, nor can a sender whose first lookup has
// failed.
func (c *Inbox) awaitsLog(tx *store.Tx, id ident.AccountID, mail []*opened) bool {
	p, err := c.people.Get(tx, id)
	if err != nil || id == c.core.Me || c.lookups.retrying(id) {
		return false
	}
	now := c.core.NowMS()
	known := c.knows(tx, &p)
	behindHeld := tx.HasVerifiable(id)
	for _, o := range mail {
		if !known {
			if _, ok := c.credentialIn(tx, o); !ok {
				continue
			}
		}
		switch {
		case o.in.Verified && (behindHeld || !p.Covers(o.env.StoredAt, now)):
			return true
		case o.in.Verified:
		case recoveredSince(&p, o.env.StoredAt):
			return true
		default:
			behindHeld = true
		}
	}
	return false
}

func (c *Inbox) checkSender(ctx context.Context, id ident.AccountID, mail []*opened) error {
	if err := c.people.Check(ctx, id); !people.Answered(err) {
		return err
	}
	since := mail[0].env.StoredAt
	if core.Load(c.core, func(tx *store.Tx) bool { return tx.HasVerifiable(id) }) {
		since = 0 // the held mail is applied first, and may be older than a recovery
	}
	replaced, err := c.fetchReplaced(ctx, id, since)
	for _, o := range mail {
		o.replaced = replaced
	}
	return err
}

// recoveredSince reports whether p's pinned chain begins with a recovery at or after a time.
func recoveredSince(p *people.Person, t unixms.Time) bool {
	return p.Certs != nil && p.Certs.First().Kind == account.CertRecover && t <= p.Certs.First().Created
}
