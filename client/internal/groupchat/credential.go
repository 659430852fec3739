package groupchat

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A member's credential is its account's vouch for its signing key in the group. An admin verifies it against
// the newest certificates before admitting the account. Other members fetch the certificates and verify it
// when the member's first message arrives.

// verifiedAtOnce is the largest group whose members are also verified before they write. The traffic of that grows
// with the square of the group's size.
const verifiedAtOnce = 20

// isVerified reports whether a member's account is known to vouch for its signing key. It starts no verification.
func (c *Groups) isVerified(tx *store.Tx, g *group, m *groups.Member) bool {
	good, known := tx.GroupVouched(g.ID, m.Account, m.Joined)
	if !known {
		chain, _, _ := c.groupChain(tx, m.Account) // without a chain nothing is known
		good, _ = vouched(chain, g.ID, m)
	}
	return good
}

// vouchKey identifies one period of membership.
type vouchKey struct {
	group   ident.GroupID
	account ident.AccountID
	joined  uint64
}

// vouches tracks credentials that await verification. Only results are stored: after a restart, messages that
// are still marked unverified trigger a new check of their senders.
type vouches struct {
	mu     sync.Mutex
	wanted map[vouchKey]bool // members whose certificates must be fetched
	found  map[vouchKey]bool // results to be stored
	// profiles holds the newest profile of each wanted member, who sends it only once.
	profiles map[vouchKey]*bodyv1.Profile
}

func (v *vouches) init() {
	v.wanted, v.found = map[vouchKey]bool{}, map[vouchKey]bool{}
	v.profiles = map[vouchKey]*bodyv1.Profile{}
}

func (v *vouches) want(k vouchKey) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.wanted[k] = true
}

func (v *vouches) note(k vouchKey, good bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.found[k] = good
}

func (v *vouches) holdProfile(k vouchKey, profile *bodyv1.Profile) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if profile.GetChangedAt() > v.profiles[k].GetChangedAt() {
		v.profiles[k] = profile
	}
}

// takeProfile removes and returns the profile that is held for a member, or nil.
func (v *vouches) takeProfile(k vouchKey) *bodyv1.Profile {
	v.mu.Lock()
	defer v.mu.Unlock()
	profile := v.profiles[k]
	delete(v.profiles, k)
	return profile
}

// drain empties one of the maps and returns its contents.
func (v *vouches) drain(m *map[vouchKey]bool) map[vouchKey]bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	out := *m
	*m = map[vouchKey]bool{}
	return out
}

// groupCredential returns this account's credential for a signing key in a group.
func (c *Groups) groupCredential(id ident.GroupID, sign [32]byte) (credential []byte, err error) {
	c.core.Keys.Read(func(s *account.State) {
		credential,
			err = s.Vouch(groups.CredentialBytes(id, c.core.Me, sign))
	})
	return credential, err
}

// checkGroupCredential verifies that m's account vouches for m's signing key. For a member, the result is
// cached for the period of membership, and missing certificates are fetched in the background. For a join
// request (Joined is 0) only the newest certificate counts, since a revoked device holds the keys of older
// ones.
//
// Errors: Denied (it does not), NotFound (the certificates are missing or outdated: call People.Check).
func (c *Groups) checkGroupCredential(tx *store.Tx, id ident.GroupID, m *groups.Member) error {
	if m.Joined == 0 {
		return c.checkNewcomer(tx, id, m)
	}
	k := vouchKey{id, m.Account, m.Joined}
	good, known := tx.GroupVouched(id, m.Account, m.Joined)
	if !known {
		chain, _, err := c.groupChain(tx, m.Account)
		if err != nil {
			return err
		}
		if good, known = vouched(chain, id, m); known {
			c.scheduler.note(k, good)
			c.WakeScheduler()
		}
	}
	switch {
	case !known:
		c.scheduler.want(k)
		c.WakeScheduler()
		return fault.New(fault.NotFound, "check member "+core.Short(m.Account),
			"the account's certificates are not known yet")
	case !good:
		return errForged(m.Account)
	}
	return nil
}

// newcomerCheckLife is the maximum age of the read of a certificate log that admits a requester.
const newcomerCheckLife = 2 * time.Minute

// checkNewcomer is checkGroupCredential for a request to join or rejoin. It trusts only a recent read of the log,
// because a removed device can send certificates and a day record with its request.
func (c *Groups) checkNewcomer(tx *store.Tx, id ident.GroupID, m *groups.Member) error {
	chain, current, err := c.groupChain(tx, m.Account)
	if err != nil {
		return err
	}
	recent := true
	if m.Account != c.core.Me {
		p := tx.Peer(m.Account)
		chain = chain.UpTo(p.LoggedG)
		recent = c.core.NowMS().Sub(p.CheckedAt).Abs() < newcomerCheckLife
	}
	unknown := fault.New(fault.NotFound, "check member "+core.Short(m.Account),
		"the account's newest certificates are not known")
	if chain == nil || !current {
		return unknown
	}
	err = chain.CheckVouch(groups.CredentialBytes(id, m.Account, m.Sign), m.Credential)
	if errors.Is(err, fault.NotFound) {
		return err
	}
	if g, _ := account.VouchGeneration(m.Credential); err != nil || g != chain.G() {
		return errForged(m.Account)
	}
	if !recent {
		return unknown
	}
	return nil
}

// dropForgedReturn drops an account's rejoin request if its keys are not certified by the pinned chain, and reports
// whether it did. Such a request must not even shut the member's present keys out.
func (c *Groups) dropForgedReturn(tx *store.Tx, g *group, id ident.AccountID) bool {
	chain, _, _ := c.groupChain(tx, id) // without a chain nothing is known
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != askReturn || ask.Account != id || chain == nil || !g.admin() {
			continue
		}
		_, add, err := g.state.OpenReturn(id, ask.Body)
		if err != nil {
			continue
		}
		m := add.Adds[0].Member
		if chain.CheckVouch(groups.CredentialBytes(g.ID, id, m.Sign), m.Credential) != nil {
			tx.DropGroupAsk(ask.N)
			return true
		}
	}
	return false
}

// vouched reports whether an account vouches for a member's key. known is false if the chain cannot decide:
// it ends before the credential's generation, or starts after it with a recovery.
func vouched(chain *account.Chain, id ident.GroupID, m *groups.Member) (good, known bool) {
	if chain == nil {
		return false, false
	}
	err := chain.CheckVouch(groups.CredentialBytes(id, m.Account, m.Sign), m.Credential)
	switch fault.KindOf(err) {
	case fault.NotFound, fault.Stale:
		return false, false
	}
	return err == nil, true
}

func errForged(id ident.AccountID) error {
	return fault.New(fault.Denied, "check member "+core.Short(id),
		"the account has not certified the member's key")
}

// groupChain returns the known certificates of an account and whether they are current. It returns Denied for
// an invalid account ID.
func (c *Groups) groupChain(tx *store.Tx,
	id ident.AccountID) (chain *account.Chain, current bool, err error) {
	if id == c.core.Me {
		c.core.Keys.Read(func(s *account.State) { chain, current = s.Chain() })
		return chain, current, nil
	}
	p, err := c.people.Get(tx, id)
	if err != nil {
		return nil, false, fault.New(fault.Denied, "check member", "no account can have the ID %s",
			core.Short(id))
	}
	return p.Certs, p.Sealable(c.core.Net.Now()), nil
}

// maxFetches limits the members of one call of checkVouches, so that other tasks can run.
const maxFetches = 16

// checkVouches fetches the certificates of members that await verification and stores the results.
func (c *Groups) checkVouches(ctx context.Context) (err error) {
	n := 0
	for k := range c.scheduler.drain(&c.scheduler.wanted) {
		if n++; n > maxFetches {
			c.scheduler.want(k)
			continue
		}
		confirmed, ferr := c.fetchMemberChain(ctx, k)
		if ferr != nil && !core.IsGone(ferr) {
			c.scheduler.want(k)
			err = ferr
			continue
		}
		if serr := c.recheckMember(k, confirmed); serr != nil {
			return serr
		}
	}
	if n > maxFetches && err == nil { // after an error the scheduler retries by itself
		c.WakeScheduler()
	}
	found := c.scheduler.drain(&c.scheduler.found)
	if len(found) == 0 {
		return err
	}
	if serr := c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		for k, good := range found {
			_, known := tx.GroupVouched(k.group, k.account, k.joined)
			tx.SaveGroupVouch(store.GroupVouch{Group: k.group, Account: k.account,
				Joined: k.joined, Good: good})
			g, err := c.get(tx, k.group)
			if good || known || err != nil || g.state == nil {
				continue
			}
			if m := g.state.Member(k.account); m == nil || m.Joined != k.joined {
				continue
			}
			if err := c.forged(tx, fx, g, k.account); err != nil {
				return err
			}
		}
		return tx.Err()
	}); serr != nil {
		return serr
	}
	return err
}

// fetchMemberChain fetches a member's certificates. If they end before the generation of its credential, it fetches
// them again, and reports that they are confirmed to be the newest: one outdated answer must not remove a member.
func (c *Groups) fetchMemberChain(ctx context.Context, k vouchKey) (confirmed bool, err error) {
	ctx, stop := stall.WithTimeout(ctx, people.VerifyTimeout)
	defer stop()
	if err := c.people.Fetch(ctx, k.account, 0); err != nil {
		return false, err
	}
	ahead := false
	err = c.core.View(func(tx *store.Tx) error {
		g, err := c.get(tx, k.group)
		if err != nil || g.state == nil {
			return orNoGroup(err)
		}
		if m := g.state.Member(k.account); m != nil {
			chain, _, _ := c.groupChain(tx, k.account) // recheckMember handles the error
			ahead = farAhead(chain, m)
		}
		return nil
	})
	if err != nil || !ahead {
		return false, err
	}
	err = c.people.FetchCurrent(ctx, k.account)
	return err == nil, err
}

// farAhead reports whether a member's credential is of a generation that its account cannot have. The account may be
// one generation ahead of its newest certificate on the nodes, but not two.
func farAhead(chain *account.Chain, m *groups.Member) bool {
	generation, err := account.VouchGeneration(m.Credential)
	return chain != nil && err == nil && generation > chain.G()+1
}

// recheckMember verifies a member again after fetchMemberChain.
func (c *Groups) recheckMember(k vouchKey, confirmed bool) error {
	err := c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		profile := c.scheduler.takeProfile(k)
		g, err := c.get(tx, k.group)
		if err != nil || g.state == nil {
			return orNoGroup(err)
		}
		m := g.state.Member(k.account)
		if m == nil || m.Joined != k.joined {
			return nil
		}
		if c.uncheckedRecovery(tx, g, m) != nil {
			c.checkRecoveriesSoon(tx, g)
		}
		chain, current, err := c.groupChain(tx, k.account)
		good, known := vouched(chain, k.group, m)
		if current && confirmed && farAhead(chain, m) {
			known = true
		}
		if err != nil || !known {
			return nil // its messages stay unverified
		}
		tx.SaveGroupVouch(store.GroupVouch{Group: k.group, Account: k.account, Joined: k.joined, Good: good})
		c.changed(fx, k.group)
		if !good {
			return c.forged(tx, fx, g, k.account)
		}
		c.memberProfile(tx, fx, g, k.account, profile, true)
		return c.groupVerified(tx, fx, g, k.account)
	})
	if err != nil {
		return err
	}
	return nil
}

// refetchUnverified requests, after a restart, the certificates of members with unverified messages.
func (c *Groups) refetchUnverified(tx *store.Tx, g *group) {
	for _, id := range tx.UnverifiedGroupSenders(c.ConversationOf(g.ID).String()) {
		if m := g.state.Member(id); m != nil {
			if _, known := tx.GroupVouched(g.ID, id, m.Joined); !known {
				c.scheduler.want(vouchKey{g.ID, id, m.Joined})
			}
		}
	}
}

// orNoGroup returns nil if err means that the group no longer exists, and err otherwise.
func orNoGroup(err error) error {
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
