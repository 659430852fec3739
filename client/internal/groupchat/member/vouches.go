package member

import (
	"context"
	"sync"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/text/naming"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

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

// checkVouches fetches the certificates of members that await verification and stores the results.
func (c *Engine) checkVouches(ctx context.Context) (err error) {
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
	if serr := c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		for k, good := range found {
			_, known := tx.GroupVouched(k.group, k.account, k.joined)
			tx.SaveGroupVouch(store.GroupVouch{Group: k.group, Account: k.account,
				Joined: k.joined, Good: good})
			g, err := c.Get(tx, k.group)
			if good || known || err != nil || g.State == nil {
				continue
			}
			if m := g.State.Member(k.account); m == nil || m.Joined != k.joined {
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
func (c *Engine) fetchMemberChain(ctx context.Context, k vouchKey) (confirmed bool, err error) {
	ctx, stop := stall.WithTimeout(ctx, people.VerifyTimeout)
	defer stop()
	if err := c.People.Fetch(ctx, k.account, 0); err != nil {
		return false, err
	}
	ahead := false
	err = c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, k.group)
		if err != nil || g.State == nil {
			return OrNoGroup(err)
		}
		if m := g.State.Member(k.account); m != nil {
			chain, _, _ := c.Chain(tx, k.account) // recheckMember handles the error
			ahead = farAhead(chain, m)
		}
		return nil
	})
	if err != nil || !ahead {
		return false, err
	}
	err = c.People.FetchCurrent(ctx, k.account)
	return err == nil, err
}

// farAhead reports whether a member's credential is of a generation that its account cannot have. The account may be
// one generation ahead of its newest certificate on the nodes, but not two.
func farAhead(chain *account.Chain, m *groups.Member) bool {
	generation, err := account.VouchGeneration(m.Credential)
	return chain != nil && err == nil && generation > chain.G()+1
}

// recheckMember verifies a member again after fetchMemberChain.
func (c *Engine) recheckMember(k vouchKey, confirmed bool) error {
	err := c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		profile := c.scheduler.takeProfile(k)
		g, err := c.Get(tx, k.group)
		if err != nil || g.State == nil {
			return OrNoGroup(err)
		}
		m := g.State.Member(k.account)
		if m == nil || m.Joined != k.joined {
			return nil
		}
		if c.UncheckedRecovery(tx, g, m) != nil {
			c.CheckRecoveriesSoon(tx, g)
		}
		chain, current, err := c.Chain(tx, k.account)
		good, known := c.vouched(tx, chain, k.group, m)
		if current && confirmed && farAhead(chain, m) {
			known = true
		}
		if err != nil || !known {
			return nil // its messages stay unverified
		}
		tx.SaveGroupVouch(store.GroupVouch{Group: k.group, Account: k.account, Joined: k.joined, Good: good})
		c.Changed(tx, fx, k.group)
		if !good {
			return c.forged(tx, fx, g, k.account)
		}
		c.ApplyProfile(tx, fx, g, k.account, profile, true)
		return c.groupVerified(tx, fx, g, k.account)
	})
	if err != nil {
		return err
	}
	return nil
}

// refetchUnverified requests, after a restart, the certificates of members with unverified messages.
func (c *Engine) refetchUnverified(tx *store.Tx, g *Group) {
	for _, id := range tx.UnverifiedGroupSenders(c.ConversationOf(tx, g.ID).String()) {
		if m := g.State.Member(id); m != nil {
			if _, known := tx.GroupVouched(g.ID, id, m.Joined); !known {
				c.scheduler.want(vouchKey{g.ID, id, m.Joined})
			}
		}
	}
}

// groupVerified marks a member's messages as verified after its certificates confirmed its credential.
func (c *Engine) groupVerified(tx *store.Tx, fx *core.Effects, g *Group, id ident.AccountID) error {
	if conversation := c.ConversationOf(tx, g.ID).String(); tx.VerifySender(conversation, id) {
		c.Convs.ConversationChanged(fx, conversation)
	}
	return tx.Err()
}

// ApplyProfile applies a member's profile, which may be nil, or holds it until the member is verified.
func (c *Engine) ApplyProfile(tx *store.Tx, fx *core.Effects, g *Group, id ident.AccountID,
	profile *bodyv1.Profile, verified bool) {
	if profile == nil {
		return
	}
	p, err := c.People.Get(tx, id)
	if err != nil {
		return
	}
	if verified {
		if naming.Clean(profile.GetName()) != p.Name {
			c.NamesInTurn(tx, g)
		}
		c.People.LearnProfile(tx, fx, &p, profile)
		return
	}
	if m := g.State.Member(id); m != nil {
		c.scheduler.holdProfile(vouchKey{g.ID, id, m.Joined}, profile)
	}
	stated := store.GroupName{Group: c.ConversationOf(tx, g.ID), Name: profile.GetName()}
	if known, _ := c.People.ChosenName(tx, stated.Group, id); known == "" && c.People.SetGroupName(tx, id, stated) {
		tx.SetPicture(id, profile.GetPicture().GetPreview(), people.ProvisionalNameAt) // the held profile ends with the process
		c.NamesInTurn(tx, g)
		c.Changed(tx, fx, g.ID)
	}
}

// maxFetches limits the members of one call of checkVouches, so that other tasks can run.
const maxFetches = 16
