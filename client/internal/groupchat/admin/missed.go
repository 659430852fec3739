package admin

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// A member that rejoins gets the keys of the days since its recovery. An admin's device that returns from an absence
// still has them, and must not erase them before it has granted the requests that came meanwhile.

// requestRound is the time in which every member without keys repeats its request.
const requestRound = 26 * time.Hour

// AwaitRequests fetches the requests to rejoin that came while this device was away, before it erases keys of a group.
// overdue is the time since that was due.
func (c *Admin) AwaitRequests(ctx context.Context, id ident.GroupID, overdue time.Duration) error {
	if overdue < member.Day || c.Core.Keys.CheckActive("fetch requests") != nil {
		return nil
	}
	admin := false
	err := c.Core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		g, err := c.Get(tx, id)
		admin = err == nil && g.Admin()
		if admin && overdue+member.Day >= c.Core.Keep() && !markerAway.Has(tx, id) { // the requests may have expired
			markerAway.Set(tx, id, c.After(requestRound))
		}
		return member.OrNoGroup(err)
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if !admin {
		return nil
	}
	return c.Inbox.Sync(ctx)
}

// FirstOwedDay returns the first day whose key a rejoin may need, or today. judged is false while that is not known.
func (c *Admin) FirstOwedDay(tx *store.Tx, g *member.Group, today uint32) (first uint32, judged bool) {
	if !g.Admin() {
		return today, true
	}
	earliest := today - member.MaxHistory
	if due, ok := member.TaskJudge.Due(tx, g.ID); ok && due <= c.Core.NowMS() {
		return earliest, false
	}
	if due, ok := markerAway.Due(tx, g.ID); ok && due > c.Core.NowMS() {
		return earliest, true
	}
	first = today
	for _, who := range markerSince.Accounts(tx, g.ID) {
		if grant, ok := markerSince.For(who).Note(tx, g.ID); ok && !member.NotRejoining(tx, g, who, grant) {
			first = min(first, grant.Day)
		}
	}
	return max(first, earliest), true
}
