package people

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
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
	if known && old.Certs != nil && p.Certs != nil && old.Certs.G() < p.Certs.G() {
		p.ToldAt = 0 // a new device may lack this account's picture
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
		bytes.Equal(p.Before, q.Before)
}

// forget clears the cache after a transaction was rolled back.
func (c *People) forget() {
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

// SealFor seals m for p and raises p's floor, which the caller saves. Call it only inside a transaction.
func (c *People) SealFor(p *Person, m account.Outgoing, now time.Time) (blob []byte, err error) {
	m.PeerSeen = p.KnowsG
	if m.Body, err = c.withTagKey(p, m.Body); err != nil {
		return nil, err
	}
	if m.Body, err = c.withAccess(p, m.Body); err != nil {
		return nil, err
	}
	c.core.Keys.Read(func(s *account.State) { blob, err = s.Seal(p.Recipient(), m, now) })
	if err != nil {
		return nil, err
	}
	p.FloorG, p.FloorDay = p.DayKey.G, p.DayKey.Day
	return blob, nil
}

// Fetch updates the certificates and the day key of an account. minSeq is a sequence number that a node reported
// for the mailbox; it need not exist. Errors: NotFound (the account has no mailbox here, or was deleted),
// Unavailable.
func (c *People) Fetch(ctx context.Context, id ident.AccountID, minSeq envelope.Seq) error {
	return c.fetch(ctx, id, core.Range{MinSeq: minSeq})
}

// FetchCurrent is Fetch for a caller that acts on the absence of newer certificates. See core.Range.Current.
func (c *People) FetchCurrent(ctx context.Context, id ident.AccountID) error {
	return c.fetch(ctx, id, core.Range{Current: true})
}

func (c *People) fetch(ctx context.Context, id ident.AccountID, r core.Range) error {
	p, err := c.Lookup(id)
	if err != nil {
		return err
	}
	r.Purpose, r.Mailbox, r.After = core.PurposeFetch, p.Mailbox(), p.CertsHead
	public, err := c.FetchPublic(ctx, r)
	if err == nil && r.After > 0 && len(public.Certs) == 0 && r.MinSeq != 0 && r.MinSeq != r.After {
		// A store reported a different head than the cached one, which may be wrong.
		r.After, r.MinSeq = 0, 0
		public, err = c.FetchPublic(ctx, r)
	}
	if core.IsGone(err) {
		return fault.New(fault.NotFound, "look up "+core.Short(id), "no such account in cluster %q",
			c.core.Cluster.Name)
	}
	if err != nil {
		return err
	}
	err = c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		return c.learnPerson(tx, fx, id, public)
	})
	if err != nil {
		return err
	}
	p, err = c.Lookup(id)
	if p.Certs.Deleted() {
		return ErrDeleted("look up account", id)
	}
	if err == nil && !p.Sealable(public.Now) {
		// The account has been offline for weeks, or this replica is withholding its day keys.
		c.core.Net.Elsewhere(p.Mailbox())
	}
	return errors.Join(err, c.lookForContest(ctx, id))
}

// public holds the records of a mailbox that anyone with the account ID can read.
type public struct {
	Certs []envelope.Envelope
	Head  envelope.Seq // sequence number of the newest certificate
	Days  []envelope.Envelope
	Now   time.Time
}

// FetchPublic reads the certificates in r, and the day records of today and yesterday. It sets r.Namespaces and
// r.Extra. Errors: NotFound (there is no such mailbox), Unavailable.
func (c *People) FetchPublic(ctx context.Context, r core.Range) (public, error) {
	out := public{Head: r.After, Now: c.core.Net.Now()}
	today := account.Day(out.Now)
	r.Namespaces = []envelope.Namespace{envelope.Certs}
	r.Extra = []envelope.Op{
		envelope.RetrieveKey{Namespace: envelope.Days, Key: account.DayKey(today)},
		envelope.RetrieveKey{Namespace: envelope.Days, Key: account.DayKey(today - 1)},
	}
	certs, days, err := c.core.ReadAll(ctx, r)
	if err != nil {
		return out, err
	}
	out.Certs = certs
	if n := len(certs); n > 0 {
		out.Head = certs[n-1].Seq
	}
	for _, day := range days {
		out.Days = append(out.Days, day.Envelopes...)
	}
	return out, nil
}

// learnPerson applies the fetched public records of an account.
func (c *People) learnPerson(tx *store.Tx, fx *core.Effects, id ident.AccountID, pub public) error {
	p, err := c.Get(tx, id)
	if err != nil {
		return err
	}
	var changes []account.Event
	before := p.Certs
	if log := account.OpenCerts(id, pub.Certs); len(log) > 0 {
		if p.Certs == nil {
			p.Certs, err = account.ChainOfLog(id, log)
			changes = deletionOf(p.Certs)
		} else {
			certs := make([]*account.Cert, len(log))
			for i := range log {
				certs[i] = log[i].Cert
			}
			p.Certs, changes, err = extend(p.Certs, certs)
		}
		if err != nil {
			return err
		}
	}
	if len(pub.Certs) > 0 {
		p.CertsHead = pub.Head // the head may decrease, but the chain never shrinks
	}
	if p.Certs == nil {
		if d := c.core.Net.Directory(); d != nil && d.Params.Losses() != 0 {
			return fault.New(fault.Unavailable, "look up "+core.Short(id),
				"the cluster has lost the account's keys: one of its devices has to come online")
		}
		return fault.New(fault.NotFound, "look up "+core.Short(id), "the account has no certificate")
	}
	if r := BestRecord(id, p.Certs, pub.Days, pub.Now); r != nil && (p.DayKey == nil ||
		!r.Version().Less(p.DayKey.Version())) {
		p.DayKey = r // never downgrade: a node may serve an older record
	}
	c.noteChanges(tx, fx, &p, changes)
	c.noteGeneration(tx, fx, before, p.Certs)
	c.Save(tx, p)
	return nil
}

// OnGeneration registers f for the oldest certificate of each update of a known account's chain. Call it before
// Run.
func (c *People) OnGeneration(f func(*store.Tx, *core.Effects, *account.Cert)) { c.onGeneration = f }

func (c *People) noteGeneration(tx *store.Tx, fx *core.Effects, before, after *account.Chain) {
	if before == nil || after.G() <= before.G() || c.onGeneration == nil {
		return
	}
	first, ok := after.Cert(before.G() + 1)
	if !ok { // a recovery has replaced the chain
		first = after.Certs()[0]
	}
	c.onGeneration(tx, fx, first)
}

// extend is like Chain.Extend but returns the old chain on failure.
func extend(chain *account.Chain, certs []*account.Cert) (*account.Chain, []account.Event, error) {
	longer, events, err := chain.Extend(certs)
	if err != nil {
		return chain, nil, err
	}
	return longer, events, nil
}

// BestRecord returns the day record with the highest version that the chain verifies and that is valid at now.
func BestRecord(id ident.AccountID, chain *account.Chain, days []envelope.Envelope,
	now time.Time) *account.EpochRecord {
	var records []*account.EpochRecord
	for _, e := range days {
		if r, err := account.OpenRecord(id, e); err == nil {
			records = append(records, r)
		}
	}
	return account.PickRecord(chain, records, now)
}

// replacements names the events that end an account's devices.
var replacements = map[account.EventKind]string{account.EventRecovered: "recovered", account.EventDeleted: "deleted"}

// noteChanges records the recoveries and the deletion of an account. A recovery clears the verified mark, because anyone
// with the phrase can perform one.
func (c *People) noteChanges(tx *store.Tx, fx *core.Effects, p *Person, changes []account.Event) {
	for _, e := range changes {
		kind, id := replacements[e.Kind], p.Account
		if kind == "" || !tx.AddPeerEvent(id, store.PeerEvent{Kind: kind, G: e.G, At: e.At}) {
			continue
		}
		p.Before = p.Chain // the chain before this update
		if e.Kind == account.EventRecovered {
			c.unverify(tx, id)
			p.KnowsG = 0 // the new device has no certificates of this account
			tx.AddCertRefresh(store.CertRefresh{Account: id})
			c.wakeUpkeep()
		}
		for _, f := range c.onReplaced {
			f(tx, fx, id, e)
		}
		fx.Emit(core.Event{Kind: core.EventContact, Contact: &id, Text: kind})
	}
}
