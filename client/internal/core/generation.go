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
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// NoteDevice records and emits a change of the device list. It returns false if the change was already
// recorded.
func NoteDevice(tx *store.Tx, fx *Effects, e store.DeviceEvent) bool {
	fresh := tx.AddDeviceEvent(e)
	if fresh {
		fx.Emit(Event{Kind: EventDevice, Device: &e})
	}
	return fresh
}

// CatchUpOwn reads the account's certificate log, which needs no authority, and adopts every new generation.
// minSeq is an unverified hint of a sequence number that the mailbox has reached. If nothing is new, a
// replica rejected this device without cause, so later requests go to other replicas. It fails with Denied if
// this device was revoked.
func (c *Core) CatchUpOwn(ctx context.Context, minSeq envelope.Seq) error {
	news, err := c.catchUp(ctx, minSeq)
	if err == nil && !news {
		c.Net.Elsewhere(c.Mailbox)
	}
	return err
}

// TryCatchUpOwn adopts the account's new generations, if its mailbox responds in time.
func (c *Core) TryCatchUpOwn(ctx context.Context) {
	ctx, stop := stall.WithTimeout(ctx, DeliveryTimeout)
	defer stop()
	if _, err := c.catchUp(ctx, 0); err != nil {
		c.Log.Debug("certificates not fetched", "error", err)
	}
}

// catchUp reads and adopts new generations as CatchUpOwn does, and reports whether there were any.
func (c *Core) catchUp(ctx context.Context, minSeq envelope.Seq) (news bool, err error) {
	g := c.generation()
	select {
	case c.own <- struct{}{}:
		defer func() { <-c.own }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	var after, head envelope.Seq
	c.Keys.Read(func(s *account.State) { after, head = s.LastCert(), s.CertsHead() })
	// A new generation makes several requests fail at once. The first caller reads it for all of them.
	news = c.generation() != g && after >= minSeq
	var changes []account.Event
	if !news {
		certs, err := c.ReadCerts(ctx, after, minSeq)
		if err != nil {
			return false, err
		}
		if len(certs) > 0 || head != after {
			err := c.Keys.Change(func(s *account.State) error {
				changes = s.LearnCerts(certs)
				news = s.LastCert() > after
				return nil
			})
			if err != nil {
				return news, err
			}
		}
	}
	adopted, err := c.adoptKnown(ctx, changes)
	return news || adopted, err
}

// AdoptKnown adopts the generations whose certificates were already read. known may hold the device group of
// one of them, which is used if it has a slot for this device. The client must not be running. Errors: those
// of CatchUpOwn.
func (c *Core) AdoptKnown(ctx context.Context, known *account.Change) error {
	c.making.Store(known)
	defer c.making.Store(nil)
	_, err := c.adoptKnown(ctx, nil)
	return err
}

// adoptKnown adopts generations until none is left, and then records the changes of their certificates.
func (c *Core) adoptKnown(ctx context.Context, changes []account.Event) (adopted bool, err error) {
	for more := true; more && err == nil; adopted = adopted || more {
		more, err = c.adoptNext(ctx)
		if nerr := c.NoteOwn(changes); nerr != nil {
			return adopted, nerr
		}
		changes = nil
	}
	return adopted, err
}

// ReadCerts returns the account's certificates after a sequence number, confirmed by two replicas, or none if
// the account does not exist. minSeq is as for CatchUpOwn.
func (c *Core) ReadCerts(ctx context.Context, after, minSeq envelope.Seq) ([]envelope.Envelope, error) {
	certs, _, err := c.ReadAll(ctx, Range{Purpose: PurposeInbox, Mailbox: c.Mailbox,
		Namespaces: []envelope.Namespace{envelope.Certs}, After: after, MinSeq: minSeq,
		doubtful: c.making.Load() != nil})
	if errors.Is(err, fault.NotFound) {
		return nil, nil
	}
	return certs, err
}

// adoptNext adopts the next known generation, if any. It fails with Denied if the generation's device group
// has no slot for this device.
func (c *Core) adoptNext(ctx context.Context) (adopted bool, err error) {
	if err := c.FinishAdoption(); err != nil {
		return false, err
	}
	var g ident.Generation
	var ok bool
	c.Keys.Read(func(s *account.State) { g, ok = s.Next() })
	if !ok {
		return false, c.Keys.CheckActive("follow account")
	}
	var body []byte
	if made := c.making.Load(); made != nil && made.G == g && c.fits(g, made.Group) {
		body = made.Group
	} else if body, err = c.findGroup(ctx, g); err != nil {
		return false, err
	}
	if err := c.prepareAdoption(body); err != nil {
		return false, err
	}
	var a *account.Adoption
	waiting, skipped := false, false
	err = c.Keys.Change(func(s *account.State) (err error) {
		if now, ok := s.Next(); !ok || now != g {
			return nil // another goroutine adopted it first
		}
		skipped = body == nil && s.Skip(g)
		if skipped {
			return nil
		}
		waiting = s.G() == 0
		if a, err = s.Adopt(rand.Reader, body); errors.Is(err, fault.Corrupt) { // confirmed by two replicas
			s.PassOver(g)
			err = fault.Wrap(fault.Denied, "adopt generation", err)
		}
		return err
	})
	switch denied := errors.Is(err, fault.Denied); {
	case skipped:
		return true, err
	case denied && waiting:
		return true, nil // a device that is waiting to be linked may be in the next generation
	case denied:
		c.Keys.Read(func(s *account.State) { err = errRevoked("follow account", s) })
		return false, err // the same error wherever revocation is detected
	case errors.Is(err, fault.Exists):
		return false, c.markDisplaced("follow account")
	}
	if err != nil || a == nil {
		return err == nil, err
	}
	return true, c.FinishAdoption()
}

func (c *Core) fits(g ident.Generation, body []byte) (fits bool) {
	c.Keys.Read(func(s *account.State) { fits = s.Fits(g, body) })
	return fits
}

// findGroup is readGroup, except that it fails if the nodes lack the generation's certificate too. A restore has then
// undone the generation since this device read of it, and the missing group does not mean that it was revoked.
func (c *Core) findGroup(ctx context.Context, g ident.Generation) ([]byte, error) {
	body, err := c.readGroup(ctx, g)
	if body != nil || err != nil {
		return body, err
	}
	certs, err := c.ReadCerts(ctx, 0, 0)
	if err != nil {
		return nil, err
	}
	for _, l := range account.OpenCerts(c.Me, certs) {
		if l.Cert.G >= g {
			return c.readGroup(ctx, g) // another device may have just stored both again
		}
	}
	return nil, errAwaitsKeys
}

// readGroup returns a generation's device group, or nil if there is none. A second replica must confirm the
// result unless it has a slot for this device, which cannot be forged.
func (c *Core) readGroup(ctx context.Context, g ident.Generation) ([]byte, error) {
	var last envelope.Seq // the group was stored in the same batch as its certificate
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
	if err == nil && !errors.Is(resp.Err(), fault.NotFound) { // device groups expire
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

type acknowledgementsKey struct{}

// WithAcknowledgements returns a context with which Begin calls f with each node that has acknowledged the change, before it is
// confirmed.
func WithAcknowledgements(ctx context.Context, f func(by ident.NodeID)) context.Context {
	return context.WithValue(ctx, acknowledgementsKey{}, f)
}

// Begin stores a change, signed by key, that starts a generation, and adopts that generation. One node's
// acknowledgement is not trusted: the device stays in the previous generation until two replicas have the new
// certificate, and resends the same bytes to another replica if they do not. A crash at any point is safe,
// since the device finds the generation in the log.
//
// Errors: Stale (another change came first and is applied), those of Request once two replicas return them.
func (c *Core) Begin(ctx context.Context, change *account.Change, key account.Signer) error {
	if mailboxKey, ok := key.(*account.MailboxKey); ok {
		c.mailboxKey.Store(mailboxKey)
		defer c.mailboxKey.Store(nil)
	}
	c.making.Store(change)
	defer c.making.CompareAndSwap(change, nil)
	c.WarmPair(PurposeInbox, c.Mailbox)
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
			if begun, ok := ctx.Value(acknowledgementsKey{}).(func(ident.NodeID)); ok {
				begun(by)
			}
		}
		news, cerr := c.catchUp(ctx, at)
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

// NoteOwn records the account's recoveries, which alert every other device, its deletion, and this device's
// revocation.
func (c *Core) NoteOwn(changes []account.Event) error {
	return c.Update(func(tx *store.Tx, fx *Effects) error {
		if c.Keys.Deleted() {
			NoteDevice(tx, fx, store.DeviceEvent{Kind: "deleted", At: c.LastCertAt()})
			return nil
		}
		for _, e := range changes {
			if e.Kind != account.EventRecovered {
				continue
			}
			NoteDevice(tx, fx, store.DeviceEvent{Kind: "recovered", At: e.At})
		}
		if _, _, revoked := c.Keys.Summary(); revoked {
			NoteDevice(tx, fx, store.DeviceEvent{Kind: "revoked", Device: c.Keys.Device(),
				At: c.LastCertAt()})
			c.Hooks.Excluded(tx, fx)
		}
		return nil
	})
}

// LastCertAt returns the creation time of the newest generation.
func (c *Core) LastCertAt() (at unixms.Time) {
	c.Keys.Read(func(s *account.State) {
		if chain, ok := s.Chain(); ok {
			at = chain.Head().Created
		}
	})
	return at
}
