package inbox

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A replacedChain is a chain that a recovery has ended. It verifies the mail that was stored until then.
type replacedChain struct {
	*account.Chain
	ended unixms.Time
}

// fetchReplaced returns an account's replaced chains, if it was recovered since a time. The chain that this device had
// pinned may lack removals, so the log's takes its place, unless a restore has shortened or changed that.
func (c *Inbox) fetchReplaced(ctx context.Context, id ident.AccountID, since unixms.Time) ([]replacedChain, error) {
	p, err := c.people.Lookup(id)
	if err != nil || !recoveredSince(&p, since) {
		return nil, err
	}
	public, err := c.people.FetchPublic(ctx, core.Range{Purpose: core.PurposeFetch, Mailbox: p.Mailbox()})
	if err != nil && !core.IsGone(err) {
		return nil, err
	}
	log, _ := account.Log{}.Follow(id, account.OpenCerts(id, public.Certs))
	before, _ := account.UnmarshalChain(p.Before) // nil if none was pinned
	starts := []*account.Cert{p.Certs.First()}
	var chains []*account.Chain
	for _, chain := range log {
		starts = append(starts, chain.First())
		switch {
		case p.Certs.Holds(chain.First()):
		case before == nil || !before.Holds(chain.First()):
			chains = append(chains, chain)
		case chain.Holds(before.Head()):
			before = chain
		}
	}
	if before != nil {
		chains = append(chains, before)
	}
	var replaced []replacedChain
	for _, chain := range chains {
		ended := starts[0].Created
		for _, start := range starts {
			if start.G > chain.First().G {
				ended = min(ended, start.Created)
			}
		}
		replaced = append(replaced, replacedChain{chain, ended})
	}
	return replaced, nil
}

// verifyWithOtherChains judges o by the replaced chain that it was written under, if there is one. It also tries the
// logged part of the pinned chain: a rotation that a stolen device has sent only in mail ends no generation.
func (c *Inbox) verifyWithOtherChains(o *opened, p *people.Person) {
	chains := o.replaced
	if logged := p.Certs.UpTo(p.LoggedG); logged != nil && o.in.SenderG <= p.LoggedG && p.Covers(o.env.StoredAt, c.core.NowMS()) {
		chains = append([]replacedChain{{logged, o.env.StoredAt}}, chains...)
	}
	c.core.Keys.Read(func(s *account.State) {
		for _, r := range chains {
			in, err := s.Finish(o.trial, func(ident.AccountID) *account.Chain { return r.Chain })
			if err != nil || !in.Chain.Holds(r.First()) {
				continue
			}
			if in.Verified && o.env.StoredAt <= r.ended {
				// The replaced chain must not come back, however far an excluded device has extended it.
				in.Chain, in.Events, in.Record, in.SeenG = p.Certs, nil, nil, 0
				o.in = in
				return
			}
			o.in.Late = o.in.Late || in.Verified || in.Late
		}
	})
}
