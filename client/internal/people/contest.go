package people

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// ReadContest returns the contest of generation g from an account's mailbox, or nil if there is none.
func (c *People) ReadContest(ctx context.Context, purpose string, id ident.AccountID, mailbox ident.MailboxID,
	g ident.Generation) (*ContestFound, error) {
	r := &envelope.Request{Mailbox: mailbox,
		Ops: []envelope.Op{envelope.RetrieveKey{Namespace: envelope.Contest, Key: account.GroupKey(g)}}}
	resp, _, err := c.core.Request(ctx, purpose, r, nil)
	if errors.Is(err, fault.NotFound) || err == nil && len(resp.Results[0].Envelopes) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	e := resp.Results[0].Envelopes[0]
	k, err := account.OpenContest(id, e)
	if err != nil {
		return nil, nil //nolint:nilerr // an invalid contest is ignored
	}
	return &ContestFound{k, e.StoredAt}, nil
}

type ContestFound struct {
	*account.Contest
	StoredAt unixms.Time
}

// Contest marks an account as contested if k is valid against its certificates.
func (c *People) Contest(tx *store.Tx, fx *core.Effects, p *Person, k ContestFound) {
	var before *account.Chain
	if len(p.Before) > 0 {
		before, _ = account.UnmarshalChain(p.Before)
	}
	if !k.Against(p.Certs, before) ||
		!tx.AddPeerEvent(p.Account, store.PeerEvent{Kind: "contested", G: k.G, At: k.At}) {
		return
	}
	p.ContestedAt = max(p.ContestedAt, k.StoredAt)
	if b, ok := c.core.Docs(tx).Get(devicesync.ContactVerified, string(p.Account[:])); ok &&
		devicesync.AsUint(b) <= uint64(p.ContestedAt) {
		c.unverify(tx, p.Account)
	}
	c.Save(tx, *p)
	id := p.Account
	fx.Emit(core.Event{Kind: core.EventContact, Contact: &id, Text: "contested"})
}

// RefreshCerts fetches the certificates of the accounts with a pending refresh, and applies pending contests.
func (c *People) RefreshCerts(ctx context.Context) error {
	var looks []store.CertRefresh
	err := c.core.View(func(tx *store.Tx) error {
		looks = tx.CertRefreshes()
		return nil
	})
	if err != nil {
		return err
	}
	for _, l := range looks {
		if err := c.FetchCurrent(ctx, l.Account); err != nil && !core.IsGone(err) {
			return err
		}
		err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			tx.DropCertRefresh(l.Account)
			p, err := c.Get(tx, l.Account)
			if err != nil || l.Contest == nil {
				return err
			}
			if k, err := account.DecodeContest(l.Contest); err == nil {
				c.Contest(tx, fx, &p, ContestFound{k, l.StoredAt})
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// lookForContest checks whether an account's recovery is contested. Call it after fetching the certificates.
func (c *People) lookForContest(ctx context.Context, id ident.AccountID) error {
	p, err := c.Lookup(id)
	if err != nil || p.Certs == nil || p.Certs.Certs()[0].Kind != account.CertRecover {
		return err
	}
	k, err := c.ReadContest(ctx, core.PurposeFetch, id, p.Mailbox(), p.Certs.Certs()[0].G)
	if err != nil || k == nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		p, err := c.Get(tx, id)
		if err == nil && p.Certs != nil {
			c.Contest(tx, fx, &p, *k)
		}
		return err
	})
}
