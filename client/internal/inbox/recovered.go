package inbox

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// A recovery replaces an account's chain. Mail that was stored before it is verified with the replaced chain: the one
// that this device had pinned, or else the one in the account's certificate log.

// fetchReplacedCerts returns an account's whole certificate log if mail from before its recovery is held.
func (c *Inbox) fetchReplacedCerts(ctx context.Context, id ident.AccountID) ([]account.LoggedCert, error) {
	p, err := c.people.Lookup(id)
	if err != nil || p.Certs == nil {
		return nil, err
	}
	first := p.Certs.Certs()[0]
	if first.Kind != account.CertRecover {
		return nil, nil
	}
	needed := false
	err = c.core.View(func(tx *store.Tx) error {
		needed = slices.ContainsFunc(tx.UnverifiedFrom(id), func(m store.UnverifiedMessage) bool {
			e, err := envelope.DecodeEnvelope(m.Envelope)
			return err == nil && e.StoredAt <= first.Created
		})
		return tx.Err()
	})
	if err != nil || !needed {
		return nil, err
	}
	public, err := c.people.FetchPublic(ctx, core.Range{Purpose: core.PurposeFetch, Mailbox: p.Mailbox(), Current: true})
	if core.IsGone(err) {
		return nil, nil
	}
	return account.OpenCerts(id, public.Certs), err
}

// verifyBeforeRecovery verifies o if it was stored before its sender's account was recovered. log may be nil.
func (c *Inbox) verifyBeforeRecovery(tx *store.Tx, o *opened, log []account.LoggedCert) {
	p, err := c.people.Get(tx, o.in.Sender)
	if err != nil || p.Certs == nil {
		return
	}
	recovery := p.Certs.Certs()[0]
	if o.in.SenderG >= recovery.G || o.env.StoredAt > recovery.Created {
		return
	}
	replaced, _ := account.UnmarshalChain(p.Before) // nil if none was pinned
	if logged := loggedChain(o, log); logged != nil && (replaced == nil || !logged.ForksFrom(replaced)) {
		replaced = logged
	}
	if replaced == nil {
		return
	}
	c.core.Keys.Read(func(s *account.State) {
		if in, err := s.Open(o.env, c.chains(tx, replaced)); err == nil && in.Verified {
			// The replaced chain must not come back, however far an excluded device has extended it.
			in.Chain, in.Events, in.Record, in.SeenG = p.Certs, nil, nil, 0
			o.in = in
		}
	})
}

// loggedChain returns the chain of log that has the generation of o's sender, or nil if there is none or a recovery
// had ended it before o was stored.
func loggedChain(o *opened, log []account.LoggedCert) *account.Chain {
	end := slices.IndexFunc(log, func(l account.LoggedCert) bool {
		return l.Cert.Kind == account.CertRecover && l.Cert.G > o.in.SenderG
	})
	if end < 0 || o.env.StoredAt > log[end].Cert.Created {
		return nil
	}
	chain, err := account.ChainOfLog(o.in.Sender, log[:end])
	if err != nil || chain.G() < o.in.SenderG {
		return nil
	}
	return chain
}
