package successor

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A ContinuationLog has the records of a stranded group's successors, in order.
type ContinuationLog struct {
	Key     *groups.SuccessionKey
	Records []Record
	head    envelope.Seq
}

// A Record is an entry of a ContinuationLog that its author's account has vouched for.
type Record struct {
	*groups.Continuation
	// EndedAt is set if the record is outdated: the account's generation had ended at that time. The author's device was then
	// either behind or revoked, and only its own account can tell which.
	EndedAt unixms.Time
	// Unproven means that it is from before the account's last recovery, so that its vouch cannot be checked.
	Unproven bool
	// Unforked is set for a record from a census if the author's certificates include the newest that this device knew on the lost
	// cluster. No device that it knows to be revoked has then written the census.
	Unforked bool
}

// Repudiator returns the account that has repudiated a successor in favor of another, or false. All its records of the first are
// outdated, and it has made a current one of the other. An account whose device was only behind repeats the record instead.
func (l *ContinuationLog) Repudiator(id, other ident.GroupID) (founder ident.AccountID, ok bool) {
	first := slices.IndexFunc(l.Records, func(r Record) bool { return r.Successor == id })
	if first < 0 || id == other {
		return founder, false
	}
	founder = l.Records[first].By
	for _, r := range l.Records {
		switch {
		case r.By != founder:
		case r.Successor == id && (r.EndedAt == 0 || r.Unproven):
			return founder, false
		case r.Successor == other && r.EndedAt == 0:
			ok = true
		}
	}
	return founder, ok
}

// ReadContinuations returns a stranded group's log, with the records of the accounts that counts accepts. pinned is
// member.Continuation.Pinned.
func (c *Successors) ReadContinuations(ctx context.Context, id ident.GroupID, pinned map[ident.AccountID][]byte,
	counts func(ident.AccountID) bool) (*ContinuationLog, error) {
	l := &ContinuationLog{Key: groups.ContinuationKey(id, c.Core.ClusterFile().RootKey())}
	all, err := c.readEntries(ctx, l.Key)
	if err != nil {
		return nil, err
	}
	chains := map[ident.AccountID]*account.Chain{}
	earlier := map[ident.AccountID]account.Log{}
	for _, stored := range all {
		l.head = stored.Seq
		entry, err := l.Key.OpenContinuation(stored.Body)
		if err != nil || !counts(entry.By) {
			continue
		}
		if _, fetched := chains[entry.By]; !fetched && len(chains) < maxJudged {
			if chains[entry.By], err = c.currentChain(ctx, entry.By); err != nil {
				return nil, err
			}
		}
		r, ok := judgeContinuation(l.Key, entry, chains[entry.By], stored.StoredAt)
		if !ok {
			continue
		}
		unproven := r.Unproven && r.EndedAt > stored.StoredAt
		if (unproven || entry.FromCensus()) && entry.By != c.Core.Me {
			if _, fetched := earlier[entry.By]; !fetched {
				if earlier[entry.By], err = c.loggedChains(ctx, entry.By, pinned[entry.By]); err != nil {
					return nil, err
				}
			}
			if unproven {
				r = r.proven(l.Key, earlier[entry.By], stored.StoredAt)
			}
			r.Unforked = len(earlier[entry.By]) > 0
		}
		l.Records = append(l.Records, r)
	}
	return l, nil
}

// currentChain returns an account's certificates, or nil. They include those that this device knew before, which a revoked
// device does not store again.
func (c *Successors) currentChain(ctx context.Context, id ident.AccountID) (chain *account.Chain, err error) {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if id != c.Core.Me {
		if err := c.People.FetchCurrent(ctx, id); !people.Answered(err) {
			return nil, err
		}
	}
	if err := c.Core.View(func(tx *store.Tx) error {
		chain, _, _ = c.Chain(tx, id) // nil if the account does not exist
		return tx.Err()
	}); err != nil {
		return nil, core.WrapStoreError(err)
	}
	return chain, nil
}

// loggedChains returns the chains of an account that was recovered or deleted, or nil if they lack the certificate with the
// hash pinned. A revoked device may then have forked the account, which the recovery has repaired.
func (c *Successors) loggedChains(ctx context.Context, id ident.AccountID, pinned []byte) (account.Log, error) {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	stored, err := c.ReadCerts(ctx, id)
	if !people.Answered(err) {
		return nil, err
	}
	chains, _ := account.Log{}.Follow(id, account.OpenCerts(id, stored))
	for _, chain := range chains {
		for _, cert := range chain.Certs() {
			if hash := cert.Hash(); bytes.Equal(hash[:], pinned) {
				return chains, nil
			}
		}
	}
	return nil, nil
}

// proven judges an unproven record by the chain that was its author's when it was stored.
func (r Record) proven(key *groups.SuccessionKey, chains account.Log, storedAt unixms.Time) Record {
	for _, chain := range slices.Backward(chains) {
		if chain.First().Created > storedAt {
			continue
		}
		if then, ok := judgeContinuation(key, r.Continuation, chain, storedAt); ok {
			return then
		}
		break
	}
	return r
}

// judgeContinuation goes by the dates in the certificates, because the nodes have stored them all anew.
func judgeContinuation(key *groups.SuccessionKey, entry *groups.Continuation, chain *account.Chain,
	storedAt unixms.Time) (r Record, ok bool) {
	generation, err := account.VouchGeneration(entry.Vouch)
	if err != nil || chain == nil {
		return r, false
	}
	r = Record{Continuation: entry}
	for _, cert := range slices.Backward(chain.Certs()) {
		if cert.G > generation && cert.Created < storedAt {
			r.EndedAt = cert.Created
		}
	}
	err = chain.CheckVouch(entry.Statement(key), entry.Vouch)
	if errors.Is(err, fault.Stale) {
		r.EndedAt, r.Unproven = chain.First().Created, true
		return r, true
	}
	return r, err == nil
}

// AppendContinuation adds this account's record to l. Errors: Stale (the log has grown), Denied or Limited (a former member has
// taken or filled its mailbox), Unavailable.
func (c *Successors) AppendContinuation(ctx context.Context, l *ContinuationLog, entry groups.Continuation) (err error) {
	entry.By = c.Core.Me
	if entry.Vouch, err = c.vouch(entry.Statement(l.Key)); err != nil {
		return err
	}
	sealed, err := l.Key.SealContinuation(rand.Reader, &entry)
	if err != nil {
		return err
	}
	return c.store(ctx, &log{key: l.Key, head: l.head}, sealed)
}
