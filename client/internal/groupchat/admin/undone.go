package admin

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A restore of the cluster can undo an admission of which no admin's device knows any more. The account then asks to
// rejoin a group whose log has never had it. Its evidence could come from a thief with the admin's lost device, so an
// admin has to approve the request, which invites the account again. So it is with a request whose link expired before
// an admin was online, because only the nodes say when it was made.

// mayBeUndone reports whether a restore can explain a stranger's request to rejoin that was stored at a time.
func (c *Admin) mayBeUndone(tx *store.Tx, at unixms.Time) bool {
	restored := c.Core.RestoreTime(tx)
	return restored != 0 && at.Sub(restored) < core.JournalLife
}

// noteUndone holds such a request, unless this device knows the lost changes and repeats them by itself.
func (c *Admin) noteUndone(tx *store.Tx, g *member.Group, request store.GroupAsk, history uint16) {
	from := request.Account
	if !g.Admin() || c.People.Blocked(tx, from) || member.LostOf(tx, g.ID) != nil || member.HasPendingChange(tx, g.ID, from) {
		return
	}
	held := slices.DeleteFunc(tx.GroupAsks(g.ID), func(ask store.GroupAsk) bool { return ask.Kind != member.AskUndone })
	if len(held) < maxKeptReturns { // the store ignores a repetition
		body := from[:]
		if history > 0 {
			body = append(body, byte(min(history, member.MaxHistory)))
		}
		tx.AddGroupAsk(&store.GroupAsk{Group: g.ID, Kind: member.AskUndone, Account: from, Body: body, At: request.At,
			Held: true})
	}
}

// historyOf returns the days of history that the link of such a request had.
func historyOf(ask store.GroupAsk) int {
	if len(ask.Body) <= len(ask.Account) {
		return 0
	}
	return int(ask.Body[len(ask.Account)])
}

// isListed reports whether the log has admitted, invited or banned an account.
func isListed(g *member.Group, id ident.AccountID) bool {
	return g.State.Member(id) != nil || g.State.WasMember(id) || g.OpenInvite(id) != nil || slices.Contains(g.State.Banned(), id)
}

// leftPredecessor reports whether the stranded group that g continues had already lost a member.
func (c *Admin) leftPredecessor(tx *store.Tx, g *member.Group, id ident.AccountID) bool {
	earlier, ok := c.StrandedPredecessor(tx, g.ID)
	if !ok {
		return false
	}
	old, err := c.Get(tx, earlier)
	// A member of it whom g does not list was being removed.
	return err == nil && old.State != nil && (old.State.Member(id) != nil || old.State.WasMember(id))
}

// SettleUndone drops the requests of noteUndone that a commit has answered. A banned account is told.
func (c *Admin) SettleUndone(tx *store.Tx, g *member.Group) error {
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != member.AskUndone || g.Admin() && !isListed(g, ask.Account) {
			continue
		}
		tx.DropGroupAsk(ask.N)
		if !slices.Contains(g.State.Banned(), ask.Account) {
			continue
		}
		head, _ := g.State.Head()
		if err := c.SendGroupControl(tx, ask.Account, &bodyv1.GroupReturn{GroupId: g.ID[:], Ended: head}); err != nil {
			return err
		}
	}
	return tx.Err()
}

// ExpectsUnlisted reports whether this account is an admin of g, and must judge a rejoin request, stored at a time, of an
// account that g does not list: a restore may have undone its admission, or it belonged to the predecessor.
func (c *Admin) ExpectsUnlisted(tx *store.Tx, g *member.Group, at unixms.Time) bool {
	if !g.Admin() {
		return false
	}
	if c.mayBeUndone(tx, at) {
		return true
	}
	if earlier, ok := c.Linked(tx, devicesync.GroupPredecessor, g.ID); ok {
		if old, err := c.Get(tx, earlier); err == nil && old.State != nil {
			return false // the predecessor lists its members
		}
	}
	return len(c.StandingGuests(g.State)) > 0 // this device lacks the predecessor's members, and some have yet to follow
}
