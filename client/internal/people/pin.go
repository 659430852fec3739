package people

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Only an account's certificate log shows that a generation has ended. The log of a contact or a fellow member is read
// before its mail is applied. Reading a stranger's would reveal that this device is online, so that waits for the user, and the
// mail that then turns out to be late is marked.

// clockSlack is the largest backward step of the network's time that leaves earlier reads of logs valid.
const clockSlack = time.Hour

// Follows reports whether p's log is read without an action of the user.
func (c *People) Follows(tx *store.Tx, p *Person) bool {
	return (p.Approved || p.Named) && p.Account != c.core.Me && !c.Blocked(tx, p.Account)
}

// Covers reports whether p's log was read recently enough to judge mail that was stored at a time.
func (p *Person) Covers(storedAt, now unixms.Time) bool {
	return min(storedAt, now) < p.CheckedAt.Add(account.SenderGrace) && p.CheckedAt <= now.Add(clockSlack)
}

// Recheck schedules a read of p's log if mail was applied without one, and reports whether it did. The caller saves p.
func (c *People) Recheck(tx *store.Tx, p *Person) bool {
	if p.CheckedAt == 0 { // requests also come with a history, or from an earlier release
		p.UncheckedAt = max(p.UncheckedAt, tx.NewestRequest(p.Account))
	}
	if p.UncheckedAt == 0 {
		return false
	}
	tx.AddCertRefresh(store.CertRefresh{Account: p.Account})
	c.core.Wake()
	return true
}

// RecheckContacts schedules a read of every approved contact's log.
func (c *People) RecheckContacts(tx *store.Tx) {
	for _, p := range tx.Peers() {
		if p.Approved && p.Account != c.core.Me && !c.Blocked(tx, p.Account) {
			tx.AddCertRefresh(store.CertRefresh{Account: p.Account})
		}
	}
	c.core.Wake()
}

// pin replaces p's chain, and applies the changes that lead to it. The caller saves p.
func (c *People) pin(tx *store.Tx, fx *core.Effects, p *Person, chain *account.Chain, changes []account.Event) error {
	before := p.Certs
	p.Certs = chain
	if before == nil || len(changes) == 0 {
		c.noteChanges(tx, fx, p, changes)
		return tx.Err()
	}
	common := chain.Common(before)
	if common == 0 {
		p.Before = p.Chain
		if logged := before.UpTo(p.LoggedG); logged != nil {
			p.Before = logged.Marshal()
		}
	}
	if common < before.G() { // the numbers of the abandoned generations are used again
		p.DayKey, p.FloorG, p.FloorDay = nil, 0, 0
		p.KnowsG = 0 // the remaining devices may lack this account's certificates
	}
	p.LoggedG = min(p.LoggedG, common)
	p.ToldAt = 0 // a new device may lack this account's picture
	if c.DropOwnChain(tx, p.Account) {
		fx.Then(c.core.Wake) // it is replaced
	}
	c.noteChanges(tx, fx, p, changes)
	first, _ := chain.Cert(max(common+1, chain.First().G))
	c.Hooks.NewGeneration(tx, fx, first)
	return c.markLate(tx, fx, p, max(account.Deadline(changes), p.CheckedAt))
}

// markLate marks the unchecked mail that was stored after the deadline of the chain that has verified it.
func (c *People) markLate(tx *store.Tx, fx *core.Effects, p *Person, deadline unixms.Time) error {
	if p.UncheckedAt <= deadline {
		return tx.Err()
	}
	for _, m := range tx.MarkUnverified(p.Account, deadline, p.UncheckedAt) {
		fx.Emit(core.Event{Kind: core.EventUpdate, Row: &m})
	}
	p.NameAt, p.AccessSince = 0, 0 // the owner's values may be older
	return c.Hooks.LateMail(tx, fx, p.Account, deadline)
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
		metaReaderChains.For(id.String()).Drop(tx)
		if e.Kind == account.EventRecovered {
			c.unverify(tx, id)
			tx.AddCertRefresh(store.CertRefresh{Account: id})
			c.core.Wake()
		}
		for _, f := range c.Hooks.Replaced {
			f(tx, fx, id, e)
		}
		fx.Emit(core.Event{Kind: core.EventContact, Contact: &id, Text: kind})
	}
}
