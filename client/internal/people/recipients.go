package people

import (
	"bytes"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
)

// Person is another account's stored row and its decoded fields.
type Person struct {
	store.Peer
	Mailbox func() ident.MailboxID // lazy: it takes 0.1 ms, and most contacts are not written to
	Certs   *account.Chain         // nil: no certificate is known
	DayKey  *account.EpochRecord   // nil: no day key is known
}

// VerifyTimeout bounds the look-up of a sender's certificates.
const VerifyTimeout = 5 * time.Second

// CheckID is like account.CheckID, which costs as much as a signature, but skips cached accounts.
func (c *People) CheckID(id ident.AccountID) error {
	c.mu.Lock()
	_, known := c.known[id]
	c.mu.Unlock()
	if known {
		return nil
	}
	return account.CheckID(id)
}

// Get returns the state of an account.
func (c *People) Get(tx *store.Tx, id ident.AccountID) (Person, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p, ok := c.known[id]; ok {
		return p, nil
	}
	p := Person{Peer: tx.Peer(id)}
	p.Mailbox = sync.OnceValue(func() ident.MailboxID {
		m, _ := account.MailboxOf(id, c.core.Cluster.ID) // fails as CheckID does
		return m
	})
	err := account.CheckID(id)
	if err != nil {
		return p, err
	}
	if len(p.Chain) > 0 {
		if p.Certs, err = account.UnmarshalChain(p.Chain); err != nil {
			return p, err
		}
	}
	if len(p.Record) > 0 {
		if p.DayKey, err = account.DecodeEpochRecord(p.Record); err != nil {
			return p, err
		}
	}
	c.known[id] = p
	return p, tx.Err()
}

// Save writes p back if it changed. p must have been read in the same transaction.
func (c *People) Save(tx *store.Tx, p Person) {
	c.mu.Lock()
	old, known := c.known[p.Account]
	c.mu.Unlock()
	if known && old.same(&p) {
		return
	}
	if p.Approved && !old.Approved {
		c.Recheck(tx, &p)
	}
	if p.Approved != old.Approved {
		tx.SetRequests(p.Account, !p.Approved)
	}
	if p.Certs != nil {
		p.Chain = p.Certs.Marshal()
	}
	p.Record = nil
	if p.DayKey != nil {
		p.Record = p.DayKey.Bytes()
	}
	tx.SavePeer(&p.Peer)
	c.looks.add(p.Account, p.Name)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.known[p.Account] = p
}

// same reports whether p and q are the same row.
func (p *Person) same(q *Person) bool {
	return p.Certs == q.Certs && p.DayKey == q.DayKey && p.Approved == q.Approved && p.Named == q.Named &&
		p.Name == q.Name && p.NameAt == q.NameAt &&
		p.CertsHead == q.CertsHead && p.KnowsG == q.KnowsG && p.FloorG == q.FloorG &&
		p.FloorDay == q.FloorDay && p.ToldAt == q.ToldAt &&
		p.ContestedAt == q.ContestedAt && p.AccessSince == q.AccessSince && p.Access.Equal(q.Access) &&
		p.LoggedG == q.LoggedG && p.CheckedAt == q.CheckedAt && p.UncheckedAt == q.UncheckedAt &&
		bytes.Equal(p.Before, q.Before)
}

// ClearCache clears the cache after a transaction was rolled back.
func (c *People) ClearCache() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.known)
}

// Lookup is like Get, for use outside a transaction.
func (c *People) Lookup(id ident.AccountID) (p Person, err error) {
	err = c.core.View(func(tx *store.Tx) (err error) {
		p, err = c.Get(tx, id)
		return err
	})
	return p, err
}

// Recipient returns p's keys for account.State.Seal.
func (p *Person) Recipient() account.Recipient {
	return account.Recipient{Chain: p.Certs, Record: p.DayKey, Floor: account.DayVersion{G: p.FloorG,
		Day: p.FloorDay}}
}

// Sealable reports whether a message can be sealed for p at now without fetching records: the head of the
// certificates and the current day's key are known.
func (p *Person) Sealable(now time.Time) bool {
	return p.Certs != nil && p.CertsHead > 0 && p.DayKey != nil && p.DayKey.Day == account.Day(now) &&
		p.DayKey.G == p.Certs.G()
}

// SealFor seals a delivery for p and raises p's floor. The caller saves both.
func (c *People) SealFor(tx *store.Tx, p *Person, delivery *store.Delivery, now time.Time) (err error) {
	m := account.Outgoing{ID: delivery.Message, SentAt: delivery.SentAt, PeerSeen: p.KnowsG}
	body, _ := content.DecodeBody(delivery.Body)
	if m.Body, err = c.withTagKey(p, delivery.Body, content.Greets(body)); err != nil {
		return err
	}
	// Recipients keep the bodies of messages, so only those that are none have a chain.
	if m.Body, err = c.withAccess(tx, p, m.Body, content.Greets(body) || body.GetReceipt() != nil); err != nil {
		return err
	}
	if body.GetText() != nil {
		c.noteChainsUsed(tx, p.Account)
	}
	c.core.Keys.Read(func(s *account.State) {
		delivery.Sealed, err = s.Seal(p.Recipient(), m, now)
		delivery.SenderG = s.G()
	})
	if err != nil {
		return err
	}
	delivery.Certs = uint64(p.CertsHead)
	p.FloorG, p.FloorDay = p.DayKey.G, p.DayKey.Day
	return nil
}
