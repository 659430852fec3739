package admin

import (
	"cmp"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Leaf keys make up most of a group's log, which is permanent and which every new device reads. However often
// generations start, the admins therefore commit groups.MaxLeaves a week, besides the urgent ones. The members of a
// larger group take turns.

// leafEvery is the time that one leaf key takes of that ration. It is complete again a day before the next generation
// is due.
const leafEvery = (member.GenerationLife - member.Day) / groups.MaxLeaves

// rationUsed returns how long it takes until the ration is complete.
func (c *Admin) rationUsed(tx *store.Tx, id ident.GroupID) time.Duration {
	due, _ := markerRation.Due(tx, id)
	return max(due.Sub(c.Core.NowMS()), 0)
}

// CountLeaves charges the ration with the leaf keys of a commit that was stored at a time. b is the group before it.
func (c *Admin) CountLeaves(tx *store.Tx, g *member.Group, b member.Before, at unixms.Time) {
	if !g.Admin() || g.State.Generation() == b.Generation {
		return
	}
	var used time.Duration
	for _, old := range b.Members {
		if m := g.State.Member(old.Account); m != nil && m.LeafNumber > old.LeafNumber {
			used += leafEvery
		}
	}
	if used > 0 {
		due, _ := markerRation.Due(tx, g.ID)
		due = min(max(due, at).Add(used), min(at, c.Core.NowMS()).Add(groups.MaxLeaves*leafEvery))
		markerRation.Set(tx, g.ID, due)
	}
}

// A waitingLeaf is the newest leaf key that a member has sent.
type waitingLeaf struct {
	groups.LeafUpdate
	urgent bool
	behind uint32 // how many of the member's keys the log lacks
}

// addLeaves puts the leaf keys that members sent into a change that begins a generation.
func (w *Worker) addLeaves(tx *store.Tx, g *member.Group, ch *groups.Change) error {
	if ch.Kind != groups.KindRemove && ch.Kind != groups.KindRekey && (ch.Kind != groups.KindRole ||
		!lowers(g.State, ch)) {
		return nil
	}
	ration := groups.MaxLeaves - int(w.c.rationUsed(tx, g.ID)/leafEvery)
	ch.Leaves = chooseLeaves(waitingLeaves(tx, g), ration)
	return tx.Err()
}

// waitingLeaves returns a leaf key for each member that has sent new ones, and drops those that are obsolete.
func waitingLeaves(tx *store.Tx, g *member.Group) (all []waitingLeaf) {
	index := map[ident.AccountID]int{}
	for _, ask := range tx.GroupAsks(g.ID) {
		if !member.OfLeaf(&ask) {
			continue
		}
		u, err := groups.DecodeLeafUpdate(ask.Body)
		if err != nil || !g.State.AcceptsLeaf(u) {
			tx.DropGroupAsk(ask.N)
			continue
		}
		if g.LocksOut(u) {
			continue
		}
		i, seen := index[u.Account]
		if !seen {
			i = len(all)
			index[u.Account] = i
			all = append(all, waitingLeaf{})
		}
		// Two devices may have generated keys with one number. The urgent one is unknown to a revoked device.
		urgent := ask.Kind == member.AskUrgent
		if u.Number > all[i].Number || u.Number == all[i].Number && urgent && !all[i].urgent {
			all[i].LeafUpdate, all[i].behind = *u, u.Number-g.State.Member(u.Account).LeafNumber
		}
		all[i].urgent = all[i].urgent || urgent
	}
	return all
}

// chooseLeaves returns the urgent keys, and then those that have waited longest while there are fewer than ration.
func chooseLeaves(all []waitingLeaf, ration int) (out []groups.LeafUpdate) {
	// Members number their keys themselves, so only a plausible wait counts.
	const longest = 2 * groups.MaxMembers / groups.MaxLeaves
	priority := func(l waitingLeaf) uint32 {
		if l.urgent {
			return longest + 1
		}
		return min(l.behind, longest)
	}
	slices.SortStableFunc(all, func(a, b waitingLeaf) int { return cmp.Compare(priority(b), priority(a)) })
	for _, l := range all {
		if len(out) == groups.MaxLeaves || !l.urgent && len(out) >= ration {
			break
		}
		out = append(out, l.LeafUpdate)
	}
	return out
}

// lowers reports whether a role change is a demotion, which starts a generation.
func lowers(s *groups.State, ch *groups.Change) bool {
	if len(ch.Targets) != 1 {
		return false
	}
	m := s.Member(ch.Targets[0].Account)
	return m != nil && ch.Role < m.Role
}
