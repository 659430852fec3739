package core

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// proof is a query to a second replica and the predicate that its results must satisfy to confirm a response.
type proof struct {
	ask   envelope.Request
	agree func([]envelope.Result) bool
	early *SecondOpinion // sent before the response was known; may be nil
	read  bool           // the response is that of a read, which a write may have outdated
	// futile, if not nil, reports that the key of the request has been replaced, so that no replica will confirm it.
	futile func() bool
}

// rereadEvery is the number of second opinions after which an unconfirmed read is repeated.
const rereadEvery = 3

// errDisagree is the cause of an Unavailable error: every replica is doubted.
var errDisagree = errors.New("no two replicas agree")

// requestVerified sends r and returns the response once a second replica confirms it, so that a single
// storage node can do no lasting harm. proofOf returns the proof for a response, or nil if it needs none. If
// a response is malformed or unconfirmed, r is sent to another replica. A read is first repeated, because the other
// replicas never return to the state from before a write.
//
// Errors: those of Request, with the node that returned them; Unavailable (no response was confirmed).
func (c *Core) requestVerified(ctx context.Context, purpose string, r *envelope.Request, key account.Signer,
	doubted []ident.NodeID, proofOf func(*envelope.Response) (*proof, error)) (*envelope.Response,
	ident.NodeID, error) {
	for tries := 0; ; {
		resp, by, err := c.requestExcluding(ctx, purpose, r, key, doubted)
		if err != nil && !errors.Is(err, fault.Corrupt) {
			return resp, by, err
		}
		var p *proof
		if err == nil {
			p, err = proofOf(resp)
		}
		if err == nil {
			if p == nil {
				return resp, by, nil
			}
			until := lagTries
			if p.read {
				until = min(tries+rereadEvery, lagTries)
			}
			var borne bool
			if borne, err = c.pollReplicas(ctx, p, key, by, tries, until); err != nil || borne {
				return resp, by, err
			}
			if until < lagTries {
				tries = until
				continue
			}
			err = errDisagree
		}
		c.Log.Debug("answer not believed", "node", by.Short(), "cause", err)
		c.Net.Elsewhere(r.Mailbox, by)
		doubted = append(slices.Clone(doubted), by)
		tries = 0
	}
}

// refuses reports whether err is a rejection by a storage node, which other replicas may not share.
func refuses(err error) bool {
	var f *fault.Error
	return errors.As(err, &f) && f.Kind != fault.Unavailable
}

// requestExcluding is like Request but avoids the doubted replicas and returns the node that responded.
func (c *Core) requestExcluding(ctx context.Context, purpose string, r *envelope.Request, key account.Signer,
	doubted []ident.NodeID) (resp *envelope.Response, by ident.NodeID, err error) {
	if len(doubted) == 0 {
		resp, _, err = c.Request(NoteStorage(ctx, &by), purpose, r, key)
		return resp, by, err
	}
	resp, by, err = c.askRetrying(ctx, r, key, doubted...)
	if noOtherReplica(by, err) {
		err = fault.Wrap(fault.Unavailable, "reach mailbox", errDisagree)
	}
	return resp, by, err
}

// noOtherReplica reports whether Ask found no replica to ask.
func noOtherReplica(by ident.NodeID, err error) bool {
	return by == ident.NodeID{} && errors.Is(err, fault.NotFound)
}

// confirmedByReplica reports whether a replica other than by satisfies p. It is true if by is the only
// replica. Followers apply a recent store slightly later, so the first one is polled twice before the next is
// tried. If none responds it keeps retrying, as Request would. Errors: ctx's, Unavailable.
func (c *Core) confirmedByReplica(ctx context.Context, p *proof, key account.Signer, by ident.NodeID) (bool,
	error) {
	return c.pollReplicas(ctx, p, key, by, 0, lagTries)
}

// pollReplicas makes the attempts of confirmedByReplica from tries up to until.
func (c *Core) pollReplicas(ctx context.Context, p *proof, key account.Signer, by ident.NodeID, tries, until int) (bool, error) {
	if p.early != nil {
		if resp := p.early.Wait(by); resp != nil && len(resp.Results) == len(p.ask.Ops) && p.agree(resp.Results) {
			return true, nil
		}
	}
	p.ask.Mode = envelope.Each // so that a rejection is a result
	asked := []ident.NodeID{by}
	for tries < until {
		resp, other, err := c.Ask(ctx, &p.ask, key, asked...)
		alone := len(asked) == 1
		switch {
		case err == nil && p.agree(resp.Results), alone && noOtherReplica(other, err):
			return true, nil
		case ctx.Err() != nil:
			return false, fault.Wrap(fault.Unavailable, "ask another replica", ctx.Err())
		case p.futile != nil && p.futile():
			return false, fault.New(fault.Unavailable, "ask another replica", "the account's keys have changed")
		case errors.Is(err, fault.Unavailable) && alone:
			retry.Sleep(ctx, maxLagPause)
			continue
		case noOtherReplica(other, err), errors.Is(err, fault.Unavailable):
			asked = asked[:1]
		case tries > 0:
			asked = append(asked, other)
		}
		c.waitForLag(ctx, tries)
		tries++
	}
	return false, nil
}

// OthersHave reports whether a replica other than by, which acknowledged them, has stored the envelopes with
// these hashes, at most envelope.MaxOps. Errors: as for confirmedByReplica.
func (c *Core) OthersHave(ctx context.Context, mailbox ident.MailboxID, ns envelope.Namespace,
	hashes []envelope.Hash, by ident.NodeID) (bool, error) {
	p := &proof{ask: envelope.Request{Mailbox: mailbox}, agree: haveAll}
	for _, h := range hashes {
		p.ask.Ops = append(p.ask.Ops, envelope.Has{Namespace: ns, Hash: h})
	}
	if by.IsZero() { // they were stored long ago, and the wait for a lagging replica would outlast a brief run
		return c.pollReplicas(ctx, p, nil, by, 0, quickTries)
	}
	return c.confirmedByReplica(ctx, p, nil, by)
}

// Have reports which of at most envelope.MaxOps envelopes a mailbox has stored, confirmed by two replicas.
// Errors: Unavailable.
func (c *Core) Have(ctx context.Context, purpose string, mailbox ident.MailboxID, ns envelope.Namespace,
	hashes ...envelope.Hash) ([]bool, error) {
	r := &envelope.Request{Mailbox: mailbox, Mode: envelope.Each}
	for _, h := range hashes {
		r.Ops = append(r.Ops, envelope.Has{Namespace: ns, Hash: h})
	}
	resp, _, err := c.requestVerified(ctx, purpose, r, nil, nil,
		func(resp *envelope.Response) (*proof, error) { return sameAnswer(r, resp), nil })
	if err != nil {
		return nil, err
	}
	have := make([]bool, len(hashes))
	for i := range have {
		have[i] = resp.Results[i].Err == nil
	}
	return have, nil
}

// storedProof returns a proof that a replica has every envelope that r stores, or nil if r stores none.
func storedProof(r *envelope.Request) *proof {
	p := &proof{ask: envelope.Request{Mailbox: r.Mailbox}, agree: haveAll}
	for _, op := range r.Ops {
		if put, ok := op.(envelope.Store); ok {
			p.ask.Ops = append(p.ask.Ops, envelope.Has{Namespace: put.Namespace,
				Hash: envelope.HashOf(r.Mailbox, put.Namespace, put.Key, put.Body)})
		}
	}
	if len(p.ask.Ops) == 0 {
		return nil
	}
	return p
}

func haveAll(results []envelope.Result) bool {
	return !slices.ContainsFunc(results, func(r envelope.Result) bool { return r.Err != nil || !r.Existed })
}

// sameAnswer returns a proof that repeats r and requires the same envelopes and error kinds as resp.
func sameAnswer(r *envelope.Request, resp *envelope.Response) *proof {
	return &proof{ask: *r, read: true, agree: func(results []envelope.Result) bool {
		return slices.EqualFunc(results, resp.Results, func(a, b envelope.Result) bool {
			if a.Err != nil || b.Err != nil {
				return a.Err != nil && b.Err != nil && a.Err.Kind == b.Err.Kind
			}
			return slices.EqualFunc(a.Envelopes, b.Envelopes, func(a, b envelope.Envelope) bool {
				return a.Seq == b.Seq && a.Namespace == b.Namespace && bytes.Equal(a.Body, b.Body)
			})
		})
	}}
}
