package successor

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/succession"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

// A succession log uses the namespace of certificates, because that is permanent, ordered and cannot be deleted from.

// A log is a succession log as two replicas have confirmed it, without the entries that cannot be decrypted.
type log struct {
	key     *groups.SuccessionKey
	entries []*groups.SuccessionEntry
	times   []succession.Entry // of entries
	head    envelope.Seq
}

func (c *Successors) readEntries(ctx context.Context, key *groups.SuccessionKey) ([]envelope.Envelope, error) {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	all, _, err := c.Core.ReadAll(ctx, core.Range{Purpose: core.PurposeFetch, Mailbox: key.Mailbox(),
		Namespaces: []envelope.Namespace{envelope.Certs}, Current: true})
	if err != nil && !core.IsGone(err) {
		return nil, err
	}
	return all, nil
}

func (c *Successors) readLog(ctx context.Context, key *groups.SuccessionKey) (*log, error) {
	all, err := c.readEntries(ctx, key)
	if err != nil {
		return nil, err
	}
	l := &log{key: key}
	for _, stored := range all {
		l.head = stored.Seq
		e, err := key.Open(stored.Body)
		if err != nil {
			continue
		}
		l.entries = append(l.entries, e)
		l.times = append(l.times, succession.Entry{Claim: succession.Claim{By: e.By, At: stored.StoredAt},
			Record: e.Successor != ident.GroupID{}})
	}
	return l, nil
}

// appendTries limits the attempts to append an entry, which other members can race and one replica can drop.
const appendTries = 4

// Append adds this account's claim to the succession log of s or, if successor is not zero, its record. It does nothing
// if the log has such an entry that was stored within succession.Lapse. It returns the entry's time of storing.
// Errors: Denied (this device was revoked), Unavailable.
func (c *Successors) Append(ctx context.Context, s *groups.State, successor ident.GroupID) (succession.Claim, error) {
	if err := c.CheckMayStore(ctx); err != nil {
		return succession.Claim{}, err
	}
	key := s.SuccessionKey()
	var refused error
	for range appendTries {
		l, err := c.readLog(ctx, key)
		if err != nil {
			return succession.Claim{}, err
		}
		for i, e := range slices.Backward(l.entries) {
			if e.By != c.Core.Me || e.Successor != successor || c.Core.NowMS().Sub(l.times[i].At) >= succession.Lapse {
				continue
			}
			if own, err := c.isVouched(ctx, l, i); own || err != nil {
				return l.times[i].Claim, err
			}
		}
		entry, err := s.SealSuccession(rand.Reader, successor, c.vouch)
		if err != nil {
			return succession.Claim{}, err
		}
		if err := c.store(ctx, l, entry); err != nil {
			refused = err
			c.Core.Net.Elsewhere(key.Mailbox())
		}
	}
	return succession.Claim{}, fault.New(fault.Unavailable, "record take-over", "the nodes have not stored it: %v", refused)
}

func (c *Successors) vouch(statement []byte) (vouch []byte, err error) {
	c.Core.Keys.Read(func(s *account.State) { vouch, err = s.Vouch(statement) })
	return vouch, err
}

// store appends an entry if the log is unchanged. The first entry creates the mailbox.
func (c *Successors) store(ctx context.Context, l *log, entry []byte) error {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	put := envelope.Store{Namespace: envelope.Certs, IfHead: &l.head, Body: entry}
	r := &envelope.Request{Mailbox: l.key.Mailbox(), Ops: []envelope.Op{put}}
	signer := member.SeedKey{Seed: l.key.Authority()}
	if l.head == 0 {
		c.Core.Admit(r.Mailbox, &put)
		r.Ops = []envelope.Op{envelope.SetAuthority{Change: envelope.Genesis, Key: signer.Public()}, put}
		signer.Seed = l.key.MailboxKey()
	}
	_, _, err := c.Core.Request(ctx, core.PurposeFetch, r, signer)
	return err
}
