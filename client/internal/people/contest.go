package people

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A ContestFound is a contest with the time at which the nodes stored it.
type ContestFound struct {
	*account.Contest
	StoredAt unixms.Time
	// recorded is set if it is from the account's mailbox, where only a former authority can store one.
	recorded bool
}

// ReadContests returns the contests in an account's mailbox. They need not apply to it.
func (c *People) ReadContests(ctx context.Context, purpose string, id ident.AccountID,
	mailbox ident.MailboxID) (found []ContestFound, err error) {
	stored, _, err := c.core.ReadAll(ctx, core.Range{Purpose: purpose, Mailbox: mailbox,
		Namespaces: []envelope.Namespace{envelope.Contest}})
	if errors.Is(err, fault.NotFound) {
		return nil, nil
	}
	// No second replica confirms short-lived envelopes, and no true contest is one.
	stored = slices.DeleteFunc(stored, func(e envelope.Envelope) bool { return !core.IsCompared(&e) })
	for _, e := range stored {
		if k, err := account.OpenContest(id, e); err == nil {
			found = append(found, ContestFound{Contest: k, StoredAt: e.StoredAt, recorded: true})
		}
	}
	if len(stored) >= envelope.SpareContests {
		// The nodes may have refused the owner's, so a thief who fills the room contests the account himself.
		at := stored[len(stored)-1].StoredAt
		unknown := &account.Contest{Account: id, At: at, By: new(account.Cert)}
		found = append(found, ContestFound{Contest: unknown, StoredAt: at, recorded: true})
	}
	return found, err
}

// Upheld returns the contests that apply to an account whose chain is certs. before is the chain that was pinned before that,
// or nil. If these two do not prove a contest, it reads the account's whole log.
func (c *People) Upheld(ctx context.Context, purpose string, mailbox ident.MailboxID, certs, before *account.Chain,
	contests []ContestFound) ([]ContestFound, error) {
	log := account.Log{certs}
	refuted := func(k ContestFound) bool { return !k.Against(certs, before) && !k.AgainstLog(log, before) }
	if slices.ContainsFunc(contests, refuted) {
		logged, _, err := c.core.ReadAll(ctx, core.Range{Purpose: purpose, Mailbox: mailbox,
			Namespaces: []envelope.Namespace{envelope.Certs}})
		if err != nil && !core.IsGone(err) {
			return nil, err
		}
		log, _ = account.Log{}.Follow(certs.Account(), account.OpenCerts(certs.Account(), logged))
	}
	var upheld []ContestFound
	for _, k := range contests {
		switch {
		case !refuted(k):
			upheld = append(upheld, k)
		case k.recorded && len(log) > 0 && k.By.G < log[0].First().G:
			// A thief can push the proof out of the log. Such a contest counts against the newest recovery, and so only once.
			k.Contest = new(*k.Contest)
			k.G = certs.First().G
			upheld = append(upheld, k)
		}
	}
	return upheld, nil
}

// chainBefore returns the chain that was pinned before p's last recovery, or nil.
func (p *Person) chainBefore() *account.Chain {
	before, _ := account.UnmarshalChain(p.Before)
	return before
}

// LearnContest applies a contest that came as mail. If p's known certificates do not prove it, RefreshCerts decides.
func (c *People) LearnContest(tx *store.Tx, fx *core.Effects, p *Person, k ContestFound) {
	if k.Against(p.Certs, p.chainBefore()) {
		c.markContested(tx, fx, p, k)
		return
	}
	tx.AddCertRefresh(store.CertRefresh{Account: p.Account, Contest: k.Bytes(), StoredAt: k.StoredAt})
	fx.Then(c.core.Wake)
}

// markContested records a contest that applies to p.
func (c *People) markContested(tx *store.Tx, fx *core.Effects, p *Person, k ContestFound) {
	if !tx.AddPeerEvent(p.Account, store.PeerEvent{Kind: "contested", G: k.G, At: k.At}) {
		return
	}
	p.ContestedAt = max(p.ContestedAt, k.StoredAt)
	if b, ok := c.core.Docs(tx).Get(devicesync.ContactVerified, string(p.Account[:])); ok &&
		devicesync.AsUint(b) <= uint64(p.ContestedAt) {
		c.unverify(tx, p.Account)
	}
	c.Save(tx, *p)
	id := p.Account
	fx.Emit(core.Event{Kind: core.EventContact, Contact: &id, Text: "contested"})
}

// SuspectContests has RefreshCerts look for a contest of each recovered contact. Call it if the own inbox may have refused
// mail: the thief of a contact's phrase can fill it, so that the contest does not arrive.
func (c *People) SuspectContests(tx *store.Tx, fx *core.Effects) error {
	for _, id := range c.Contacts(tx) {
		if p, err := c.Get(tx, id); err == nil && p.Certs != nil && p.Certs.First().Kind == account.CertRecover {
			tx.AddCertRefresh(store.CertRefresh{Account: id})
			fx.Then(c.core.Wake)
		}
	}
	return tx.Err()
}

// RefreshDue reports whether RefreshCerts has work.
func RefreshDue(tx *store.Tx) bool { return len(tx.CertRefreshes()) > 0 }

// ContestDue reports whether DecideContests has work.
func ContestDue(tx *store.Tx) bool { return slices.ContainsFunc(tx.CertRefreshes(), hasContest) }

func hasContest(l store.CertRefresh) bool { return l.Contest != nil }

// RefreshCerts fetches the certificates of the accounts with a pending refresh, and applies pending contests.
func (c *People) RefreshCerts(ctx context.Context) error {
	return c.refreshAll(ctx, func(store.CertRefresh) bool { return true })
}

// DecideContests is RefreshCerts for the accounts with a pending contest.
func (c *People) DecideContests(ctx context.Context) error { return c.refreshAll(ctx, hasContest) }

func (c *People) refreshAll(ctx context.Context, wanted func(store.CertRefresh) bool) error {
	var looks []store.CertRefresh
	err := c.core.View(func(tx *store.Tx) error {
		looks = tx.CertRefreshes()
		return nil
	})
	if err != nil {
		return err
	}
	for _, l := range looks {
		if !wanted(l) {
			continue
		}
		if err := c.refresh(ctx, l); err != nil {
			return err
		}
	}
	return nil
}

// DecideContest is RefreshCerts for one account, if a contest of it is pending. Call it before writing to the account.
func (c *People) DecideContest(ctx context.Context, id ident.AccountID) error {
	var pending store.CertRefresh
	err := c.core.View(func(tx *store.Tx) error {
		pending = tx.CertRefresh(id)
		return tx.Err()
	})
	if err != nil || pending.Contest == nil {
		return err
	}
	return c.refresh(ctx, pending)
}

func (c *People) refresh(ctx context.Context, l store.CertRefresh) error {
	if err := c.FetchCurrent(ctx, l.Account); err != nil && !core.IsGone(err) {
		return err
	}
	if k, err := account.DecodeContest(l.Contest); err == nil {
		if err := c.applyContests(ctx, l.Account, []ContestFound{{Contest: k, StoredAt: l.StoredAt}}); err != nil {
			return err
		}
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		if bytes.Equal(tx.CertRefresh(l.Account).Contest, l.Contest) { // otherwise one has arrived meanwhile
			tx.DropCertRefresh(l.Account)
		}
		return tx.Err()
	})
}

// lookForContest checks whether a recovery of an account is contested. Call it after fetching the certificates.
func (c *People) lookForContest(ctx context.Context, id ident.AccountID) error {
	p, err := c.Lookup(id)
	if err != nil || p.Certs == nil || p.Certs.First().Kind != account.CertRecover {
		return err
	}
	found, err := c.ReadContests(ctx, core.PurposeFetch, id, p.Mailbox())
	if err != nil || len(found) == 0 {
		return err
	}
	return c.applyContests(ctx, id, found)
}

// applyContests marks an account as contested if one of the contests is new, and applies to it.
func (c *People) applyContests(ctx context.Context, id ident.AccountID, contests []ContestFound) error {
	var p Person
	err := c.core.View(func(tx *store.Tx) (err error) {
		for _, e := range tx.PeerEvents(id) {
			contests = slices.DeleteFunc(contests, func(k ContestFound) bool { return e.Kind == "contested" && e.G == k.G })
		}
		p, err = c.Get(tx, id)
		return err
	})
	if err != nil || p.Certs == nil {
		return err
	}
	contests, err = c.Upheld(ctx, core.PurposeFetch, p.Mailbox(), p.Certs, p.chainBefore(), contests)
	if err != nil || len(contests) == 0 {
		return err
	}
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		p, err := c.Get(tx, id)
		if err != nil {
			return err
		}
		for _, k := range contests {
			c.markContested(tx, fx, &p, k)
		}
		return tx.Err()
	})
}
