package core

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The entries of the account's chain never expire. The first one, a genesis or recover, has the permit that creates
// the mailbox, and each later one has the authority of its predecessor, so an empty cluster needs them all.

// journalGeneration records generation g, which this device is about to adopt from its device group. The write must be
// durable, because the adoption erases the entry's key.
func (c *Core) journalGeneration(tx *store.Tx, g ident.Generation, group []byte) (err error) {
	var r *envelope.Request
	var signer []byte
	c.Keys.Read(func(s *account.State) {
		if next, _ := s.Next(); next == g && s.Fits(g, group) {
			r, signer, err = s.Replay(rand.Reader, group, c.mailboxKey.Load())
		}
	})
	if err != nil || r == nil {
		return err
	}
	c.AddJournal(tx, uint64(g), signer, r)
	return tx.Err()
}

// sharePermit queues the entry of generation g for the other devices if it has a permit, which they cannot make
// without the phrase.
func (c *Core) sharePermit(tx *store.Tx, fx *Effects, g ident.Generation) {
	if e, ok := tx.JournalEntry(c.Mailbox, uint64(g)); ok && len(e.Signer) == 0 {
		c.shareEntry(tx, fx, e)
	}
}

// PruneJournal deletes the old entries of groups and of chains that a recovery has replaced. It drops the device
// group from the account's old rotations, except the newest.
func (c *Core) PruneJournal(tx *store.Tx) {
	tx.PruneJournal(c.NowMS().Add(-JournalLife), c.Mailbox)
	var first ident.Generation
	c.Keys.Read(func(s *account.State) {
		if chain, ok := s.Chain(); ok {
			first = chain.Certs()[0].G
		}
	})
	wholeSince := c.wholeSince()
	entries := tx.Journal(c.Mailbox)
	for i, e := range entries {
		switch {
		case e.At >= wholeSince:
		case e.Index < uint64(first):
			tx.DropJournalEntry(e.Mailbox, e.Index)
		case i < len(entries)-1:
			dropDeviceGroup(tx, e)
		}
	}
}

// wholeSince returns the time from which the account's entries keep their device groups. It waits for the device
// that has been away longest, which would take a newest generation without a group for its revocation.
func (c *Core) wholeSince() unixms.Time {
	since := c.NowMS().Add(-max(JournalLife, c.Keep()))
	c.Keys.Read(func(s *account.State) {
		for _, d := range s.Devices() {
			if d.ID != s.Device() {
				seen := unixms.Time(int64(d.LastSeen) * Day.Milliseconds())
				since = min(since, seen.Add(-Day)) // clocks differ
			}
		}
	})
	return since
}

// dropDeviceGroup removes the device group from a stored entry, unless a permit signs it.
func dropDeviceGroup(tx *store.Tx, e store.JournalEntry) {
	requests, ok := e.Decode()
	if !ok || requests[0].HasPermit() {
		return
	}
	r := requests[0]
	if _, at := findStore(r, envelope.Devices); at >= 0 {
		r.Ops = slices.Delete(r.Ops, at, at+1)
		e.Requests = encodeRequests(r)
		tx.PutJournal(e)
	}
}

// storedCerts holds the part of the certificate log that a replay has read or stored.
type storedCerts struct {
	hashes map[[32]byte]bool
	head   envelope.Seq
}

// readStoredCerts adds the certificates after log's head. minSeq is as for CatchUpOwn.
func (c *Core) readStoredCerts(ctx context.Context, log *storedCerts, minSeq envelope.Seq) error {
	certs, err := c.ReadCerts(ctx, log.head, minSeq)
	if err != nil || len(certs) == 0 {
		return err
	}
	for _, l := range account.OpenCerts(c.Me, certs) {
		log.hashes[l.Cert.Hash()] = true
	}
	log.head = certs[len(certs)-1].Seq
	return nil
}

// replayAccount stores the generations that the cluster lacks, as far as the journal has them. It compares
// decrypted certificates: each device encrypts them differently, and device groups expire.
func (c *Core) replayAccount(ctx context.Context) error {
	entries, err := c.journalOf(c.Mailbox)
	if err != nil {
		return err
	}
	log := &storedCerts{hashes: map[[32]byte]bool{}}
	if err := c.readStoredCerts(ctx, log, 0); err != nil {
		return err
	}
	for _, e := range entries {
		err := c.replayGeneration(ctx, e, log)
		if refuses(err) && !errors.Is(err, fault.Limited) {
			// Another device may have been first, and a later recover may not need this entry.
			c.Log.Debug("journal entry refused", "index", e.Index, "error", err)
			err = c.readStoredCerts(ctx, log, HeadOf(err))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *Core) replayGeneration(ctx context.Context, e store.JournalEntry, log *storedCerts) error {
	requests, key, ok := c.decodeJournal(e)
	if !ok {
		return nil
	}
	put, at := findStore(requests[0], envelope.Certs)
	opened := account.OpenCerts(c.Me, []envelope.Envelope{{Key: put.Key, Body: put.Body}})
	if len(opened) == 0 {
		return nil
	}
	cert := opened[0].Cert
	if log.hashes[cert.Hash()] {
		return nil
	}
	if cert.Kind == account.CertRotate && !log.hashes[cert.Prev] {
		return nil // nodes cannot read certificates, and might accept a chain with a gap
	}
	head, err := c.appendToLog(ctx, requests[0], at, key, log.head)
	if err != nil {
		return err
	}
	log.hashes[cert.Hash()] = true
	log.head = head
	return nil
}
