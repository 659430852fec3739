// Package onetime implements single-use mailboxes for device invitations, group links, histories and files.
// Nothing in the cluster ties one to an account. It expires by itself, or is emptied after use.
//
// A Box has two keys. The first signs only the genesis, so that the mailbox's ID reveals nothing about the
// second, which signs everything else. The package keeps no state. Formats: docs/internals/formats/devices.md, section 7.
package onetime

import (
	"context"
	"errors"
	"math"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

// Box is a one-time mailbox.
type Box struct {
	Mailbox   ident.MailboxID
	Key       account.Signer // signs the genesis; its public key is the mailbox ID
	Authority account.Signer // signs everything after it
	Purpose   string         // purpose of the circuits to it
	TTL       uint32         // lifetime of the mailbox and its blobs, in seconds
}

// Key identifies a blob in a Box.
type Key = [envelope.KeySize]byte

// Open creates the mailbox. Repeating it, for example after a failed attempt, only extends the lifetime. Errors:
// Limited (with retry-after), Unavailable, ctx's.
func (b Box) Open(ctx context.Context, c *core.Core) error {
	_, err := b.open(ctx, c)
	return err
}

// marker is the body of the envelope that creates a mailbox.
const marker = "\x00"

func (b Box) open(ctx context.Context, c *core.Core) (by ident.NodeID, err error) {
	room := envelope.Store{Namespace: envelope.Days, TTL: b.TTL, Body: []byte(marker)}
	c.Admit(b.Mailbox, &room)
	return b.write(ctx, c, b.Key, room, envelope.SetAuthority{Change: envelope.Genesis, Key: b.Authority.Public()})
}

// Put stores a blob under a key, replacing any existing one. Errors: NotFound (the mailbox is gone), Invalid
// (limits of envelope.Store), Limited (it is full, with retry-after), Unavailable, ctx's.
func (b Box) Put(ctx context.Context, c *core.Core, key Key, blob []byte) error {
	_, err := b.PutUnconfirmed(ctx, c, key, blob)
	return err
}

// PutUnconfirmed is Put that also returns the replica that acknowledged the blob, for Confirm.
func (b Box) PutUnconfirmed(ctx context.Context, c *core.Core, key Key, blob []byte) (ident.NodeID, error) {
	by, err := b.write(ctx, c, b.Authority, envelope.Store{Namespace: envelope.Blobs, Key: key, TTL: b.TTL,
		Body: blob})
	if errors.Is(err, fault.NotFound) {
		c.Net.Elsewhere(b.Mailbox) // this replica may have acknowledged Open and dropped it
	}
	return by, err
}

// PutBehindOpen is PutUnconfirmed for use while Open is still in flight. It makes one attempt, whose failure
// says nothing about the mailbox or the replica.
func (b Box) PutBehindOpen(ctx context.Context, c *core.Core, key Key, blob []byte) (by ident.NodeID, err error) {
	_, err = b.do(core.NoteStorage(ctx, &by), c, b.Authority, b.hasMarker(),
		envelope.Store{Namespace: envelope.Blobs, Key: key, TTL: b.TTL, Body: blob})
	return by, err
}

// Stage stores part n of the commits for the repair of a group. Errors: those of Put.
func (b Box) Stage(ctx context.Context, c *core.Core, n uint8, part []byte) error {
	_, err := b.write(ctx, c, b.Authority, envelope.Store{Namespace: envelope.Staged, Key: envelope.StagedKey(n), TTL: b.TTL, Body: part})
	return err
}

// PutFirst is like Put but fails with Stale if the key already has a blob.
func (b Box) PutFirst(ctx context.Context, c *core.Core, key Key, blob []byte) error {
	none := envelope.Seq(0)
	_, err := b.do(ctx, c, b.Authority, envelope.Store{Namespace: envelope.Blobs, Key: key, TTL: b.TTL,
		IfHead: &none, Body: blob})
	return err
}

// Get reads the blob under a key from the swarm's leader, because other replicas may lag. Errors: NotFound (no
// such blob), Denied, Unavailable, ctx's.
func (b Box) Get(ctx context.Context, c *core.Core, key Key) ([]byte, error) {
	// The delete removes nothing, but as a write it goes through the leader.
	resp, err := b.do(ctx, c, b.Authority, envelope.DeleteBefore{Namespace: envelope.Blobs},
		envelope.RetrieveKey{Namespace: envelope.Blobs, Key: key})
	if err != nil {
		return nil, err
	}
	if len(resp.Results[1].Envelopes) == 0 {
		return nil, fault.New(fault.NotFound, "read one-time mailbox", "nothing lies there")
	}
	return resp.Results[1].Envelopes[0].Body, nil
}

// Read reads the blob under a key from any replica. It needs only the mailbox ID. Errors: NotFound (this replica
// has none), Unavailable, ctx's.
func Read(ctx context.Context, c *core.Core, purpose string, mailbox ident.MailboxID, key Key) ([]byte, error) {
	ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
	defer stop()
	resp, _, err := c.Request(ctx, purpose, &envelope.Request{Mailbox: mailbox,
		Ops: []envelope.Op{envelope.RetrieveKey{Namespace: envelope.Blobs, Key: key}}}, nil)
	if err != nil {
		return nil, err
	}
	if len(resp.Results[0].Envelopes) == 0 {
		return nil, fault.New(fault.NotFound, "read one-time mailbox", "nothing lies there")
	}
	return resp.Results[0].Envelopes[0].Body, nil
}

// readersAsked is how many replicas are asked for a blob before it counts as missing.
const readersAsked = 3

// Find is like Read but requires a blob that open accepts. A replica that lacks it, returns another or refuses
// may be lagging or dishonest, so others are tried first. Errors: NotFound and those of open (no replica has
// it), Unavailable, ctx's.
func Find(ctx context.Context, c *core.Core, purpose string, mailbox ident.MailboxID, key Key,
	open func(blob []byte) error) error {
	var failed error
	asked := map[ident.NodeID]bool{}
	// Concurrent readers switch replicas too, so the next circuit can end at the same one.
	for try := 0; try < readersAsked || len(asked) < 2 && try < 3*readersAsked; try++ {
		var by ident.NodeID
		blob, err := Read(core.NoteStorage(ctx, &by), c, purpose, mailbox, key)
		if err == nil {
			err = open(blob)
		}
		if !refused(ctx, err) {
			return err
		}
		if failed == nil || fault.KindOf(err) == fault.NotFound { // prefer the error that honest replicas return
			failed = err
		}
		asked[by] = true
		c.Net.Elsewhere(mailbox)
	}
	return failed
}

// refused reports whether err is the answer of a replica, as opposed to no answer.
func refused(ctx context.Context, err error) bool {
	return err != nil && ctx.Err() == nil && !errors.Is(err, fault.Unavailable)
}

// Delete deletes blobs by their hashes. Errors: NotFound (the mailbox is gone), Unavailable, ctx's.
func (b Box) Delete(ctx context.Context, c *core.Core, hashes []envelope.Hash) error {
	_, err := b.write(ctx, c, b.Authority, envelope.Delete{Namespace: envelope.Blobs, Hashes: hashes})
	return err
}

// Empty deletes everything. A mailbox that is gone is empty. The request goes through two replicas, because one
// could acknowledge it and drop it. Errors: Unavailable, ctx's.
func (b Box) Empty(ctx context.Context, c *core.Core) error {
	all := envelope.DeleteBefore{Before: math.MaxInt64}
	var by ident.NodeID
	both, second := c.AskAlongside(core.NoteStorage(ctx, &by), b.Purpose,
		&envelope.Request{Mailbox: b.Mailbox, Mode: envelope.Each, Ops: []envelope.Op{all}}, b.Authority)
	defer second.Close()
	if _, err := b.do(both, c, b.Authority, all); err == nil || core.IsGone(err) {
		// Whichever request comes second finds the mailbox gone.
		if resp := second.Wait(by); resp != nil && (err == nil || resp.Err() == nil || core.IsGone(resp.Err())) {
			return nil
		}
	} else if !refused(ctx, err) {
		return err
	}
	by, err := b.write(ctx, c, b.Authority, all)
	if errors.Is(err, fault.NotFound) {
		return nil
	} else if err != nil {
		return err
	}
	if _, err = b.repeat(ctx, c, b.Authority, by, all); refused(ctx, err) {
		return nil // the first replica accepted it, and only one of the two may lie
	}
	return err
}

// Subscribe calls handle for each blob after cursor, until ctx or the subscription ends or handle fails. It calls
// sending once it has a circuit for the request. Errors: as for core.Network.Subscribe, and handle's.
func (b Box) Subscribe(ctx context.Context, c *core.Core, cursor envelope.Seq, sending func(),
	handle func(envelope.Envelope) error) error {
	sub := envelope.Subscribe{Mailbox: b.Mailbox, Authority: b.Authority.Public(),
		Namespaces: []envelope.Namespace{envelope.Blobs}, Cursor: cursor}
	return c.Subscribe(ctx, b.Mailbox, sub.Encode, b.Authority, func(ident.NodeID) { sending() }, handle)
}

// write makes an idempotent change and returns the replica that acknowledged it. A refusal counts only if a
// second replica refuses too.
func (b Box) write(ctx context.Context, c *core.Core, key account.Signer, ops ...envelope.Op) (ident.NodeID, error) {
	var by ident.NodeID
	_, err := b.do(core.NoteStorage(ctx, &by), c, key, ops...)
	if !refused(ctx, err) || by == (ident.NodeID{}) {
		return by, err
	}
	other, again := b.repeat(ctx, c, key, by, ops...)
	if again == nil {
		c.Net.Elsewhere(b.Mailbox, by)
	}
	if refused(ctx, again) {
		return by, err
	}
	return other, again
}

// repeat sends a request through a replica other than besides, and returns that replica.
func (b Box) repeat(ctx context.Context, c *core.Core, key account.Signer, besides ident.NodeID,
	ops ...envelope.Op) (ident.NodeID, error) {
	ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
	defer stop()
	_, by, err := c.Ask(ctx, &envelope.Request{Mailbox: b.Mailbox, Ops: ops}, key, besides)
	return by, err
}

func (b Box) do(ctx context.Context, c *core.Core, key account.Signer,
	ops ...envelope.Op) (*envelope.Response, error) {
	ctx, stop := stall.WithTimeout(ctx, core.DeliveryTimeout)
	defer stop()
	resp, _, err := c.Request(ctx, b.Purpose, &envelope.Request{Mailbox: b.Mailbox, Ops: ops}, key)
	return resp, err
}
