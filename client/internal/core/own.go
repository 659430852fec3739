package core

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// OwnRequest carries r to the account's own mailbox, signed by the authority of the generation that this
// device takes part in. Stale and Denied mean that the account may have gone on to another one: see
// CatchUpOwn.
func (c *Core) OwnRequest(ctx context.Context, r *envelope.Request) (*envelope.Response, ident.Path, error) {
	key, err := c.Keys.Authority()
	if err != nil {
		return nil, ident.Path{}, err
	}
	r.Mailbox = c.Mailbox
	return c.Request(ctx, PurposeInbox, r, key)
}

// OwnRequestRetry is OwnRequest that catches up with the account's generation when it meets a newer one, and
// then builds the request anew. What it stores another replica than the one that acknowledged it has as well.
// A refusal that the account's certificates do not explain counts once a second replica gives it.
func (c *Core) OwnRequestRetry(ctx context.Context, build func() (*envelope.Request,
	error)) (*envelope.Response, error) {
	return c.ownRequestVerified(ctx, func() (*envelope.Request, error) {
		r, err := build()
		if r != nil && r.Stores() {
			c.WarmPair(PurposeInbox, c.Mailbox)
		}
		return r, err
	}, func(r *envelope.Request, _ *envelope.Response) *proof { return storedProof(r) })
}

// OwnKey returns the newest envelope under a key of the own mailbox, nil if there is none. enough says for
// which (nil: that there is none) one replica's word is enough; any other is as two replicas have it.
func (c *Core) OwnKey(ctx context.Context, ns envelope.Namespace, key [envelope.KeySize]byte,
	enough func(*envelope.Envelope) bool) (*envelope.Envelope, error) {
	only := func(resp *envelope.Response) *envelope.Envelope {
		if found := resp.Results[0].Envelopes; len(found) == 1 {
			return &found[0]
		}
		return nil
	}
	resp, err := c.ownRequestVerified(ctx, func() (*envelope.Request, error) {
		return &envelope.Request{Mode: envelope.Each,
			Ops: []envelope.Op{envelope.RetrieveKey{Namespace: ns, Key: key}}}, nil
	}, func(r *envelope.Request, resp *envelope.Response) *proof {
		if err := resp.Results[0].Err; (err == nil || err.Kind == fault.NotFound) && enough(only(resp)) {
			return nil
		}
		return sameAnswer(r, resp)
	})
	if err == nil {
		err = resp.Err()
	}
	switch {
	case errors.Is(err, fault.NotFound):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return only(resp), nil
}

// OwnRead is Read of namespaces of the own mailbox, from the beginning. If the account goes on to another
// generation meanwhile it begins anew.
func (c *Core) OwnRead(ctx context.Context, take func([]envelope.Envelope) error,
	namespaces ...envelope.Namespace) error {
	return c.WithNewest(ctx, func() error {
		key, err := c.Keys.Authority()
		if err != nil {
			return err
		}
		_, err = c.Read(ctx, Range{Purpose: PurposeInbox, Mailbox: c.Mailbox, Namespaces: namespaces,
			Key: key}, take)
		return err
	})
}

// WithNewest calls request, which signs with the authority of this device's generation, and again if the
// account has gone on to another one meanwhile.
func (c *Core) WithNewest(ctx context.Context, request func() error) error {
	for attempt := 0; ; attempt++ {
		err := request()
		if attempt == 4 || !Superseded(err) {
			return err
		}
		if err := c.CatchUpOwn(ctx, HeadOf(err)); err != nil {
			return err
		}
	}
}

// ownRequestVerified carries what build makes to the own mailbox, until an answer is borne out as proofOf
// wants.
func (c *Core) ownRequestVerified(ctx context.Context, build func() (*envelope.Request, error),
	proofOf func(*envelope.Request, *envelope.Response) *proof) (*envelope.Response, error) {
	var doubted []ident.NodeID
	var refused error
	for {
		g := c.generation()
		r, err := build()
		if err != nil || r == nil {
			return nil, err
		}
		key, err := c.Keys.Authority()
		if err != nil {
			return nil, err
		}
		r.Mailbox = c.Mailbox
		resp, by, err := c.requestVerified(ctx, PurposeInbox, r, key, doubted,
			func(resp *envelope.Response) (*proof, error) { return proofOf(r, resp), nil })
		if err == nil {
			err = refusalIn(r, resp)
		}
		news, cerr := false, error(nil)
		if Superseded(err) {
			head := HeadOf(err)
			if r.Conditional() {
				head = 0 // it may be that of the condition, which says nothing of certificates
			}
			news, cerr = c.catchUp(ctx, head)
		}
		switch {
		case cerr != nil:
			return nil, cerr
		case news, err != nil && c.generation() != g: // another request of this device may have met it first
			doubted, refused = nil, nil
		case refused != nil && errors.Is(err, errDisagree):
			return nil, refused // there is no second replica
		case refused != nil, !refuses(err):
			return resp, err
		default:
			doubted, refused = []ident.NodeID{by}, err
		}
	}
}

// refusalIn returns the first error of a request in mode Each. That a key cannot be read is a result, unless the
// authority is the reason.
func refusalIn(r *envelope.Request, resp *envelope.Response) error {
	for i, res := range resp.Results {
		if _, read := r.Ops[i].(envelope.RetrieveKey); res.Err != nil && (!read || Superseded(res.Err)) {
			return res.Err
		}
	}
	return nil
}

// generation is the one that this device takes part in.
func (c *Core) generation() (g ident.Generation) {
	c.Keys.Read(func(s *account.State) { g = s.G() })
	return g
}
