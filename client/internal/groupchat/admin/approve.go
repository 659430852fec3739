package admin

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// approveRejoins automatically approves the rejoin requests of accounts that were not recovered recently and
// are not rate-limited.
func (c *Admin) approveRejoins(ctx context.Context, e store.GroupTask) error {
	if err := c.dropOutdatedReturns(ctx, e.Group); err != nil {
		return err
	}
	held, from := map[ident.AccountID]bool{}, map[ident.AccountID]unixms.Time{}
	err := c.Core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		for _, ask := range tx.GroupAsks(e.Group) {
			if ask.Kind == member.AskReturn && ask.Held {
				held[ask.Account] = true
				from[ask.Account] = max(member.WantedFrom(tx, e.Group, ask.Account), c.invitationFirst(tx, fx, ask))
			}
		}
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	next := time.Duration(0)
	var doubted []ident.AccountID
	recovered := map[ident.AccountID]time.Time{}
	for id := range held {
		if err := c.People.FetchCurrent(ctx, id); !people.Answered(err) {
			return err
		}
		at, err := c.RecoveredAt(ctx, id)
		if err != nil {
			return err
		}
		recovered[id] = at
		doubt := at.Add(member.RecoveryDoubt).Sub(c.Core.Net.Now())
		if doubt > 0 {
			doubted = append(doubted, id)
		}
		left := max(doubt, from[id].Sub(c.Core.NowMS()))
		held[id] = left > 0
		if left > 0 && (next == 0 || left < next) {
			next = left
		}
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		member.TaskJudge.Drop(tx, e.Group)
		for id, at := range recovered {
			if c.dropForgedReturn(tx, g, id) {
				doubted = slices.DeleteFunc(doubted, func(d ident.AccountID) bool { return d == id })
				continue
			}
			c.grantSinceRecovery(tx, g, id, at)
			if err := c.shutOutGuest(tx, g, id, at); err != nil {
				return err
			}
		}
		for _, ask := range tx.GroupAsks(e.Group) {
			if waits, judged := held[ask.Account]; ask.Kind == member.AskReturn && ask.Held && judged && !waits {
				ask.Held = false
				tx.SaveGroupAsk(&ask)
			}
		}
		if next > 0 {
			member.TaskJudge.Set(tx, e.Group, c.After(next+time.Second))
		}
		return c.shutOutLostDevices(tx, g, doubted)
	})
}

// dropOutdatedReturns drops the rejoin requests that were sent before their account's current membership began.
// An admin who was offline finds them late, and granting one would replace keys that are in use.
func (c *Admin) dropOutdatedReturns(ctx context.Context, id ident.GroupID) error {
	// A device that has just entered would take the members of later commits for strangers.
	log, err := c.AppliedLog(ctx, id, (*member.Group).Admin)
	if err != nil || len(log) == 0 {
		return err
	}
	return c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.Get(tx, id)
		if err != nil {
			return err
		}
		for _, ask := range tx.GroupAsks(id) {
			if ask.Kind != member.AskReturn || g.State == nil {
				continue
			}
			m := g.State.Member(ask.Account)
			stranger := m == nil && !g.State.WasMember(ask.Account) && c.StandingInvite(g, ask.Account) == nil // see keepReturn
			if stranger || m != nil && c.joinedSince(tx, g, m, log, ask.At) {
				tx.DropGroupAsk(ask.N)
				c.Changed(tx, fx, id)
			}
			if stranger && c.mayBeUndone(tx, ask.At) && !isListed(g, ask.Account) && !c.leftPredecessor(tx, g, ask.Account) {
				c.noteUndone(tx, g, ask, 0)
			} else if stranger && c.isSuccessor(tx, g) { // a member of the predecessor whose invitation was withdrawn
				refusal := &bodyv1.GroupReturn{GroupId: id[:], Ended: uint64(len(log))}
				if err := c.answerUnseen(tx, ask.Account, refusal); err != nil {
					return err
				}
			}
		}
		return tx.Err()
	})
}

// joinedSince reports whether m has got keys that it uses since a request of a time.
func (c *Admin) joinedSince(tx *store.Tx, g *member.Group, m *groups.Member, log []envelope.Envelope, at unixms.Time) bool {
	if c.predatesRecovery(tx, g, m) { // its time says nothing, because a repair may have stored the join again
		return false
	}
	if m.Joined > uint64(len(log)) { // it has joined since the log was fetched
		return true
	}
	joined := log[m.Joined-1].StoredAt
	// In a stranded group's successor, members ask until their invitation comes, so the two can cross.
	if _, ok := c.StrandedPredecessor(tx, g.ID); ok && m.Door {
		joined = joined.Add(invitationPatience)
	}
	return at < joined
}

// dropForgedReturn drops an account's rejoin request if its keys are not certified by the pinned chain, and reports
// whether it did. Such a request must not even shut the member's present keys out.
func (c *Admin) dropForgedReturn(tx *store.Tx, g *member.Group, id ident.AccountID) bool {
	chain, _, _ := c.Chain(tx, id) // without a chain nothing is known
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != member.AskReturn || ask.Account != id || chain == nil || !g.Admin() {
			continue
		}
		_, m, err := c.openReturn(g, id, ask.Body)
		if err != nil {
			continue
		}
		if chain.CheckVouch(groups.CredentialBytes(g.ID, id, m.Sign), m.Credential) != nil {
			tx.DropGroupAsk(ask.N)
			return true
		}
	}
	return false
}
