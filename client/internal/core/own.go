package core

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// NoteDevice records what happened to the list of devices, and tells it. It returns false if that is known.
func NoteDevice(tx *store.Tx, fx *Effects, e store.DeviceEvent) bool {
	fresh := tx.AddDeviceEvent(e)
	if fresh {
		fx.Emit(Event{Kind: EventDevice, Device: &e})
	}
	return fresh
}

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
	return c.ownRequestVerified(ctx, build, func(r *envelope.Request,
		_ *envelope.Response) *proof {
		return storedProof(r)
	})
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
		if err == nil && Superseded(resp.Err()) {
			err = resp.Err() // of a request in mode Each
		}
		news, cerr := false, error(nil)
		if Superseded(err) {
			head := HeadOf(err)
			if r.Conditional() {
				head = 0 // it may be that of the condition, which says nothing of certificates
			}
			news, cerr = c.catchUp(ctx, head, nil)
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

// generation is the one that this device takes part in.
func (c *Core) generation() (g ident.Generation) {
	c.Keys.Read(func(s *account.State) { g = s.G() })
	return g
}

// CatchUpOwn reads the account's certificate log, which needs no authority, and takes part in every
// generation that it finds. minSeq is a sequence number of the mailbox that somebody named; it need not
// exist. If there is nothing new the next requests go to other replicas: one refused this device without a
// reason. It fails with Denied if the account went on without this device.
func (c *Core) CatchUpOwn(ctx context.Context, minSeq envelope.Seq) error {
	news, err := c.catchUp(ctx, minSeq, nil)
	if err == nil && !news {
		c.Net.Elsewhere(c.Mailbox)
	}
	return err
}

// catchUp is CatchUpOwn that reports whether there was anything new. made is a change of this device, whose
// group need not be read; nil: none.
func (c *Core) catchUp(ctx context.Context, minSeq envelope.Seq, made *account.Change) (news bool,
	err error) {
	select {
	case c.own <- struct{}{}:
		defer func() { <-c.own }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	for {
		var after, head envelope.Seq
		c.Keys.Read(func(s *account.State) { after, head = s.LastCert(), s.CertsHead() })
		certs, err := c.ReadCerts(ctx, after, minSeq)
		if err != nil {
			return news, err
		}
		var changes []account.Event
		if len(certs) > 0 || head != after {
			err := c.Keys.Change(func(s *account.State) error {
				changes = s.LearnCerts(certs)
				news = news || s.LastCert() > after
				return nil
			})
			if err != nil {
				return news, err
			}
		}
		adopted, err := c.adoptNext(ctx, made)
		if nerr := c.NoteOwn(changes); nerr != nil {
			return news, nerr
		}
		if err != nil || !adopted {
			return news, err
		}
		news = true
	}
}

// ReadCerts returns the own certificates after a sequence number, as two replicas have them; none if there is
// no account. minSeq is as for CatchUpOwn.
func (c *Core) ReadCerts(ctx context.Context, after, minSeq envelope.Seq) ([]envelope.Envelope, error) {
	certs, _, err := c.ReadAll(ctx, Range{Purpose: PurposeInbox, Mailbox: c.Mailbox,
		Namespaces: []envelope.Namespace{envelope.Certs}, After: after, MinSeq: minSeq})
	if errors.Is(err, fault.NotFound) {
		return nil, nil
	}
	return certs, err
}

// adoptNext takes part in the next generation that is known, if there is one. Denied: no slot of its device
// group is for this device.
func (c *Core) adoptNext(ctx context.Context, made *account.Change) (adopted bool, err error) {
	var g ident.Generation
	var ok bool
	c.Keys.Read(func(s *account.State) { g, ok = s.Next() })
	if !ok {
		return false, c.Keys.CheckActive("follow account")
	}
	var body []byte
	if made != nil && made.G == g && c.fits(g, made.Group) {
		body = made.Group
	} else if body, err = c.readGroup(ctx, g); err != nil {
		return false, err
	}
	if err := c.journalGeneration(g, body); err != nil {
		return false, err
	}
	var a *account.Adoption
	waiting := false
	err = c.Keys.Change(func(s *account.State) (err error) {
		if now, ok := s.Next(); !ok || now != g {
			return nil // somebody else adopted it meanwhile
		}
		waiting = s.G() == 0
		if a, err = s.Adopt(rand.Reader, body); errors.Is(err, fault.Corrupt) { // as two replicas have it
			s.PassOver(g)
			err = fault.Wrap(fault.Denied, "adopt generation", err)
		}
		return err
	})
	switch denied := errors.Is(err, fault.Denied); {
	case denied && waiting:
		return true, nil // made without the device that asks to join: it may be in the next one
	case denied:
		return false, errRevoked("follow account") // the same words whenever it is noticed
	case errors.Is(err, fault.Exists):
		return false, c.markDisplaced("follow account")
	}
	if err != nil || a == nil {
		return err == nil, err
	}
	return true, c.afterAdoption(a)
}

func (c *Core) fits(g ident.Generation, body []byte) (fits bool) {
	c.Keys.Read(func(s *account.State) { fits = s.Fits(g, body) })
	return fits
}

// readGroup returns the device group of a generation: one that has a part for this device, which nobody can
// make up, or one that another replica has as well; nil if there is none.
func (c *Core) readGroup(ctx context.Context, g ident.Generation) ([]byte, error) {
	var last envelope.Seq // the group came in the same batch as its certificate
	c.Keys.Read(func(s *account.State) { last = s.LastCert() })
	r := &envelope.Request{Mailbox: c.Mailbox, MinSeq: last, Mode: envelope.Each,
		Ops: []envelope.Op{envelope.RetrieveKey{Namespace: envelope.Devices, Key: account.GroupKey(g)}}}
	resp, _, err := c.requestVerified(ctx, PurposeInbox, r, nil, nil,
		func(resp *envelope.Response) (*proof, error) {
			if found := resp.Results[0].Envelopes; len(found) == 1 && c.fits(g, found[0].Body) {
				return nil, nil
			}
			return sameAnswer(r, resp), nil
		})
	if err == nil {
		err = resp.Err()
	}
	if err != nil {
		return nil, err
	}
	if len(resp.Results[0].Envelopes) != 1 {
		return nil, nil
	}
	return resp.Results[0].Envelopes[0].Body, nil
}

// Begin stores a change that begins a generation, signed by key, and takes part in it. An acknowledgement is
// one node's word: this device keeps to the generation before until two replicas show the change's
// certificate, and stores the same bytes elsewhere if they do not. Dying at any point costs nothing: the
// device finds the generation in the log.
//
// Errors: Stale (another change came first, which is applied), those of Request by two replicas' word.
func (c *Core) Begin(ctx context.Context, change *account.Change, key account.Signer) error {
	if mailboxKey, ok := key.(*account.MailboxKey); ok {
		c.mailboxKey.Store(mailboxKey)
		defer c.mailboxKey.Store(nil)
	}
	var doubted []ident.NodeID
	var refused error
	for {
		resp, by, err := c.requestExcluding(ctx, PurposeInbox, change.Request, key, doubted)
		switch {
		case refused != nil && errors.Is(err, errDisagree):
			return refused // there is no second replica
		case err != nil && !refuses(err):
			return err
		}
		at := HeadOf(err)
		if err == nil {
			at = resp.Results[0].Seq
		}
		news, cerr := c.catchUp(ctx, at, change)
		began := false
		c.Keys.Read(func(s *account.State) { began = s.Began(change) })
		switch {
		case began || cerr != nil:
			return cerr
		case err != nil && (news || refused != nil):
			return err
		case news:
			return fault.New(fault.Stale, "begin generation", "another device began generation %d", change.G)
		}
		doubted, refused = append(doubted, by), err
	}
}

// afterAdoption tells the other devices the next key, forgets requests that were granted, and shows what
// changed.
func (c *Core) afterAdoption(a *account.Adoption) error {
	return c.Update(func(tx *store.Tx, fx *Effects) error {
		if a.Announce {
			tx.AddDelivery(&store.Delivery{Kind: store.DeliveryAnnounce, Peer: c.Me.Key(), SentAt: c.NowMS()})
		}
		fx.Kick(c.Me)
		for _, f := range c.hooks.adopted {
			if err := f(tx, fx, a); err != nil {
				return err
			}
		}
		return tx.Err()
	})
}

// NoteOwn records recoveries of the own account: an alarm for every device that did not make it.
func (c *Core) NoteOwn(changes []account.Event) error {
	return c.Update(func(tx *store.Tx, fx *Effects) error {
		for _, e := range changes {
			if e.Kind != account.EventRecovered {
				continue
			}
			NoteDevice(tx, fx, store.DeviceEvent{Kind: "recovered", At: e.At})
		}
		if _, _, revoked := c.Keys.Summary(); revoked {
			NoteDevice(tx, fx, store.DeviceEvent{Kind: "revoked", Device: c.Keys.Device(),
				At: c.LastCertAt()})
		}
		return nil
	})
}

// LastCertAt is when the newest generation was made.
func (c *Core) LastCertAt() (at unixms.Time) {
	c.Keys.Read(func(s *account.State) {
		if chain, ok := s.Chain(); ok {
			at = chain.Head().Created
		}
	})
	return at
}
