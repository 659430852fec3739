package core

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// OwnRequest sends r to the account's own mailbox, signed by the authority of the device's current
// generation. Stale and Denied mean that the account may have a newer generation: see CatchUpOwn.
func (c *Core) OwnRequest(ctx context.Context, r *envelope.Request) (*envelope.Response, ident.Path, error) {
	key, err := c.Keys.Authority()
	if err != nil {
		return nil, ident.Path{}, err
	}
	r.Mailbox = c.Mailbox
	return c.Request(ctx, PurposeInbox, r, key)
}

// OwnRequestRetry is like OwnRequest, but adopts a newer account generation and then rebuilds the request. A
// second replica confirms its stores. A rejection that the account's certificates do not explain is returned
// only after a second replica also rejects the request.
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

// OwnKey returns the newest envelope under a key of the own mailbox, or nil. A second replica must confirm
// the result, which may be nil, unless enough returns true for it. If enough is nil, both are asked at once.
func (c *Core) OwnKey(ctx context.Context, ns envelope.Namespace, key [envelope.KeySize]byte,
	enough func(*envelope.Envelope) bool) (*envelope.Envelope, error) {
	only := func(resp *envelope.Response) *envelope.Envelope {
		if found := resp.Results[0].Envelopes; len(found) == 1 {
			return &found[0]
		}
		return nil
	}
	build := func() *envelope.Request {
		return &envelope.Request{Mailbox: c.Mailbox, Mode: envelope.Each,
			Ops: []envelope.Op{envelope.RetrieveKey{Namespace: ns, Key: key}}}
	}
	var early *SecondOpinion
	if authority, err := c.Keys.Authority(); err == nil && enough == nil {
		ctx, early = c.AskAlongside(ctx, PurposeInbox, build(), authority)
		defer early.Close()
	}
	proofOf := func(r *envelope.Request, resp *envelope.Response) *proof {
		if err := resp.Results[0].Err; (err == nil || err.Kind == fault.NotFound) && enough != nil && enough(only(resp)) {
			return nil
		}
		p := sameAnswer(r, resp)
		p.early, early = early, nil
		return p
	}
	resp, err := c.ownRequestVerified(ctx, func() (*envelope.Request, error) { return build(), nil }, proofOf)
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

// OwnRead reads the current contents of namespaces of the own mailbox, as Read does. It restarts if the account's
// generation changes.
func (c *Core) OwnRead(ctx context.Context, take func([]envelope.Envelope) error,
	namespaces ...envelope.Namespace) error {
	_, err := c.OwnReadWith(ctx, nil, take, namespaces...)
	return err
}

// OwnReadWith is like OwnRead, but sends extra with each page and returns its last results, also if take fails.
func (c *Core) OwnReadWith(ctx context.Context, extra []envelope.Op, take func([]envelope.Envelope) error,
	namespaces ...envelope.Namespace) (beside []envelope.Result, err error) {
	err = c.WithNewest(ctx, func() error {
		key, err := c.Keys.Authority()
		if err != nil {
			return err
		}
		beside, err = c.Read(ctx, Range{Purpose: PurposeInbox, Mailbox: c.Mailbox, Namespaces: namespaces,
			Key: key, Current: true, Extra: extra}, take)
		return err
	})
	return beside, err
}

// WithNewest calls request, which signs with the device's current authority, and retries it after catching up
// if that authority was superseded.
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

// ownRequestVerified sends the request from build to the own mailbox until a response is confirmed as proofOf
// requires.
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
		resp, by, err := c.requestVerified(ctx, PurposeInbox, r, key, doubted, func(resp *envelope.Response) (*proof, error) {
			p := proofOf(r, resp)
			if p != nil && p.read {
				p.futile = func() bool { return c.generation() != g }
			}
			return p, nil
		})
		if err == nil {
			err = refusalIn(r, resp)
		}
		news, cerr := false, error(nil)
		if Superseded(err) {
			head := HeadOf(err)
			if r.Conditional() {
				head = 0 // the head may refer to the condition rather than to the certificates
			}
			news, cerr = c.catchUp(ctx, head)
		}
		switch {
		case cerr != nil:
			return nil, cerr
		case news, err != nil && c.generation() != g: // another request may have adopted the generation first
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

// refusalIn returns the first error of a request in mode Each. A failed RetrieveKey counts only if the
// authority was rejected.
func refusalIn(r *envelope.Request, resp *envelope.Response) error {
	for i, res := range resp.Results {
		if _, read := r.Ops[i].(envelope.RetrieveKey); res.Err != nil && (!read || Superseded(res.Err)) {
			return res.Err
		}
	}
	return nil
}

// generation returns the device's current account generation.
func (c *Core) generation() (g ident.Generation) {
	c.Keys.Read(func(s *account.State) { g = s.G() })
	return g
}

// MaxDeleteRounds bounds the repetitions of a DeleteBefore that reports More, which a dishonest node could do forever.
// Each deletes 16 MiB.
const MaxDeleteRounds = 256

// ApplyAnnouncement records the next key that another device of the account has announced.
func (c *Core) ApplyAnnouncement(_ *store.Tx, _ *Effects, announcement []byte, _ unixms.Time) error {
	err := c.Keys.Change(func(s *account.State) error { return s.ApplyAnnouncement(announcement) })
	if errors.Is(err, fault.Internal) {
		return err
	}
	return nil // a forged or stale announcement changes nothing
}
