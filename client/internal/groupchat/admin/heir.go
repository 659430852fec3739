package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// A group whose only admins lack its keys cannot readmit them, or anyone else. An admin who leaves therefore has to leave
// one with keys behind.

// A fitness ranks members by the likelihood that they have the group's keys. Lower is better.
type fitness int

const (
	hasKeys     fitness = iota
	mayHaveKeys         // it was recovered, perhaps by one of its devices
	asksForKeys
	lacksKeys
)

func (c *Admin) fitnessOf(tx *store.Tx, g *member.Group, m *groups.Member) fitness {
	asked := map[string]bool{}
	for _, ask := range tx.GroupAsks(g.ID) {
		asked[ask.Kind] = asked[ask.Kind] || ask.Account == m.Account
	}
	chain, _, _ := c.Chain(tx, m.Account) // without a chain nothing is known
	switch {
	case asked[member.AskLeave], chain.Deleted():
		return lacksKeys
	case asked[member.AskReturn], member.MarkerBack.For(m.Account).Has(tx, g.ID) && member.HasPendingChange(tx, g.ID, m.Account):
		return asksForKeys
	case member.IsShutOut(tx, g, m):
		return lacksKeys
	case c.predatesRecovery(tx, g, m):
		return mayHaveKeys
	}
	return hasKeys
}

// heirOf returns the other member that should be an admin, or nil: of those most likely to have keys, the
// longest-standing one of the highest role.
func (c *Admin) heirOf(tx *store.Tx, g *member.Group) (*groups.Member, fitness) {
	others := slices.DeleteFunc(g.State.Members(), func(m *groups.Member) bool { return m.Account == c.Core.Me })
	slices.SortFunc(others, func(a, b *groups.Member) int {
		return cmp.Or(cmp.Compare(b.Role, a.Role), cmp.Compare(a.Joined, b.Joined))
	})
	var heir *groups.Member
	best := lacksKeys
	for _, m := range others {
		if f := c.fitnessOf(tx, g, m); f < best {
			heir, best = m, f
		}
		if best == hasKeys {
			break
		}
	}
	return heir, best
}

// otherAdmin returns another admin that is not known to lack the keys or to be leaving, or nil.
func (c *Admin) otherAdmin(tx *store.Tx, g *member.Group) *groups.Member {
	for _, m := range g.State.Members() {
		if m.Account != c.Core.Me && m.Role == groups.Admin && c.fitnessOf(tx, g, m) <= mayHaveKeys {
			return m
		}
	}
	return nil
}

var errNoAdminRemains = fault.New(fault.Denied, "leave group", "the other admins have lost the group's keys or are leaving: "+
	"first make another member an admin").Because(reason.AdminsLackKeys)

// Bequeath ensures that a group of which this account is an admin has another one with keys. It reports false if no
// member can be that. If only members that wait for readmission are left, it approves one. It needs Run. Errors: those
// of SetRole, Unavailable.
func (c *Admin) Bequeath(ctx context.Context, id ident.GroupID) (bool, error) {
	id = c.Resolve(id)
	checked := map[ident.AccountID]bool{}
	for {
		moved := c.Moved.Watch()
		var heir *groups.Member
		var fit fitness
		readmitting := false
		err := c.Core.View(func(tx *store.Tx) error {
			g, err := c.Get(tx, id)
			if err == nil && g.Admin() {
				heir, fit = c.heirOf(tx, g)
				readmitting = len(tx.GroupChanges(id)) > 0 || waiting(tx.GroupAsks(id))
			}
			return err
		})
		switch {
		case err != nil:
			return false, err
		case readmitting && (heir == nil || fit == asksForKeys):
			select {
			case <-moved:
			case <-ctx.Done():
				return false, ctx.Err()
			}
		case heir == nil:
			return false, nil
		case !checked[heir.Account]: // this device may not have heard of its recovery
			checked[heir.Account] = true
			if err := c.People.FetchCurrent(ctx, heir.Account); !people.Answered(err) {
				return false, err
			}
		case fit == asksForKeys:
			if err := c.Approve(ctx, id, heir.Account, 0); err != nil {
				return false, err
			}
		default:
			return true, c.SetRole(ctx, id, heir.Account, member.RoleAdmin)
		}
	}
}
