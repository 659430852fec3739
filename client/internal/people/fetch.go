package people

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Fetch updates the certificates and the day key of an account. minSeq is a sequence number that a node reported
// for the mailbox; it need not exist. Errors: NotFound (the account has no mailbox here, or was deleted),
// Corrupt (its log has forked), Unavailable.
func (c *People) Fetch(ctx context.Context, id ident.AccountID, minSeq envelope.Seq) error {
	return c.fetch(ctx, id, core.Range{MinSeq: minSeq})
}

// FetchCurrent is Fetch for a caller that acts on the absence of newer certificates. See core.Range.Current.
func (c *People) FetchCurrent(ctx context.Context, id ident.AccountID) error {
	return c.fetch(ctx, id, core.Range{Current: true})
}

// Check is Fetch that has a second replica confirm the end of the log, as Person.Covers requires.
func (c *People) Check(ctx context.Context, id ident.AccountID) error {
	p, err := c.Lookup(id)
	if err != nil {
		return err
	}
	return c.Fetch(ctx, id, p.CertsHead)
}

func (c *People) fetch(ctx context.Context, id ident.AccountID, r core.Range) error {
	p, err := c.Lookup(id)
	if err != nil {
		return err
	}
	read, err := c.readLog(ctx, &p, r)
	var refusal error
	if core.IsGone(err) {
		refusal = fault.New(fault.NotFound, "look up "+core.Short(id), reason.TextNoAccount+" %q",
			c.core.Cluster.Name).Because(reason.NoAccount)
	} else if err != nil {
		return err
	}
	err = c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		forked, err := c.learnPerson(tx, fx, id, read)
		refusal = cmp.Or(refusal, forked)
		return err
	})
	if err != nil || refusal != nil {
		return cmp.Or(err, refusal)
	}
	p, err = c.Lookup(id)
	switch {
	case err != nil:
		return err
	case p.Certs == nil:
		return c.errNoCerts(id)
	case p.Certs.Deleted():
		return ErrDeleted("look up account", id)
	case !p.Sealable(read.Now):
		// The account has been offline for weeks, or this replica is withholding its day keys.
		c.core.Net.Elsewhere(p.Mailbox())
	}
	return c.lookForContest(ctx, id)
}

func (c *People) errNoCerts(id ident.AccountID) error {
	if d := c.core.Net.Directory(); d != nil && d.Params.Losses() != 0 {
		return fault.New(fault.Unavailable, "look up "+core.Short(id),
			"the cluster has lost the account's keys: one of its devices has to come online")
	}
	return fault.New(fault.NotFound, "look up "+core.Short(id), "the account has no certificate")
}

// A logRead is the result of readLog.
type logRead struct {
	public
	log       account.Log // it may begin with the pinned chain
	confirmed bool        // a second replica has no later certificate
	unchecked unixms.Time // the account's UncheckedAt before the read
}

// readLog reads the certificates after those that p's log has shown before, or all if they do not continue those.
func (c *People) readLog(ctx context.Context, p *Person, r core.Range) (read logRead, err error) {
	r.Purpose, r.Mailbox = core.PurposeFetch, p.Mailbox()
	read.unchecked = p.UncheckedAt
	if logged := p.Certs.UpTo(p.LoggedG); logged != nil && p.CertsHead > 0 {
		r.After = p.CertsHead
		read.public, err = c.FetchPublic(ctx, r)
		read.confirmed = len(read.Certs) > 0 || r.MinSeq != 0 || r.Current
		if err != nil {
			return read, err
		}
		var continues bool
		read.log, continues = account.Log{logged}.Follow(p.Account, account.OpenCerts(p.Account, read.Certs))
		// If a store has reported another head than the cached one, that may be wrong.
		if continues && (len(read.Certs) > 0 || r.MinSeq == 0 || r.MinSeq == r.After) {
			return read, nil
		}
		r.After, r.MinSeq = 0, 0
	}
	read.public, err = c.FetchPublic(ctx, r)
	read.confirmed = true
	read.log, _ = account.Log{}.Follow(p.Account, account.OpenCerts(p.Account, read.Certs))
	return read, err
}

// learnPerson applies a read of an account's public records. forked is the error of account.Log.Settle.
func (c *People) learnPerson(tx *store.Tx, fx *core.Effects, id ident.AccountID, read logRead) (forked, err error) {
	c.KeepPins(tx)
	p, err := c.Get(tx, id)
	if err != nil || p.Certs == nil && len(read.log) == 0 && !c.Follows(tx, &p) {
		return nil, err
	}
	if len(read.log) > 0 {
		var chain *account.Chain
		var changes []account.Event
		chain, changes, forked = read.log.Settle(p.Certs, p.LoggedG, unixms.Of(fx.Now))
		if forked == nil {
			if err := c.pin(tx, fx, &p, chain, changes); err != nil {
				return nil, err
			}
			p.LoggedG = max(p.LoggedG, chain.Common(read.log.Last()))
		}
	}
	if forked == nil && p.Certs != nil {
		p.takeRecords(read.public)
	}
	if read.confirmed {
		p.CheckedAt = unixms.Of(read.Now)
		if p.UncheckedAt == read.unchecked {
			p.UncheckedAt = 0
		}
	}
	if c.core.ContinuedAt() != 0 && p.Certs.UpTo(p.LoggedG).FirstMissing(read.log.Last()) != nil {
		p.DayKey = nil // no device that has come can open mail for it
	}
	if len(read.log) > 0 && !p.Sealable(read.Now) {
		c.suspectLagDaily(tx, fx, &p)
	}
	c.Save(tx, p)
	return forked, tx.Err()
}

// takeRecords notes the head of p's log and its day key, which mail to p needs.
func (p *Person) takeRecords(pub public) {
	if len(pub.Certs) > 0 {
		p.CertsHead = pub.Head // it decreases after a restore
	}
	r := BestRecord(p.Account, p.Certs, pub.Days, pub.Now)
	if r != nil && (p.DayKey == nil || !r.Version().Less(p.DayKey.Version())) {
		p.DayKey = r // never downgrade: a node may serve an older record
	}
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

// Answered reports whether a lookup has shown the state of a log, which may be missing or forked.
func Answered(err error) bool {
	return err == nil || core.IsGone(err) || errors.Is(err, account.ErrForked)
}
