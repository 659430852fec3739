package member

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/outbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// An account is revived if this device has seen its removal, and the group has it again because the cluster lost that. The
// device holds its messages, however long it takes, until an admin removes or keeps the account or the user sends anyway. The
// admins may have missed the removal, so the device tells them. They cannot verify that, and see it as this member's claim.
// The account's other devices learn of it from the documents, and hold their messages too.

const (
	firstClaim = time.Minute // leaves an informed admin time to repeat the removal
	nextClaim  = 7 * Day     // less than nodes keep mail
)

// A Claim is a member's statement that an account was removed before the cluster lost data.
type Claim struct {
	By, Account ident.AccountID
}

// lineage returns a group and its predecessors.
func (c *Engine) lineage(tx *store.Tx, id ident.GroupID) []ident.GroupID {
	all := []ident.GroupID{id}
	for range maxSuccessors {
		earlier, ok := c.Linked(tx, devicesync.GroupPredecessor, all[len(all)-1])
		if !ok {
			break
		}
		all = append(all, earlier)
	}
	return all
}

// NoteRevived records accounts that were removed, and that a group may have again.
func (c *Engine) NoteRevived(tx *store.Tx, id ident.GroupID, accounts []ident.AccountID) error {
	if len(accounts) == 0 {
		return nil
	}
	earlier, _ := taskRevived.Note(tx, id)
	taskRevived.SetNote(tx, id, c.After(firstClaim), append(earlier, accounts...))
	for _, who := range accounts {
		if err := c.Core.Docs(tx).Add(devicesync.GroupRevived, string(id[:]), who[:]); err != nil {
			return err
		}
	}
	return c.Core.SaveDocuments(tx)
}

// notedRevived returns the accounts that this device or a sibling has given to NoteRevived for any of the groups.
func (c *Engine) notedRevived(tx *store.Tx, ids []ident.GroupID) (all []ident.AccountID) {
	for _, id := range ids {
		own, _ := taskRevived.Note(tx, id)
		all = append(all, own...)
		for _, who := range c.Core.Docs(tx).Elements(devicesync.GroupRevived, string(id[:])) {
			if len(who) == len(ident.AccountID{}) {
				all = append(all, ident.AccountID(who))
			}
		}
	}
	return all
}

// Revived returns the revived members and guests of g.
func (c *Engine) Revived(tx *store.Tx, g *Group) (revived []ident.AccountID) {
	if g.State == nil {
		return nil
	}
	for _, who := range c.notedRevived(tx, c.lineage(tx, g.ID)) {
		if who != c.Core.Me && g.Includes(who) && !slices.Contains(revived, who) {
			revived = append(revived, who)
		}
	}
	return revived
}

// checkRevived fails while a revived account could read new messages. Errors: Unavailable (outbox.ErrHeld).
func (c *Engine) checkRevived(tx *store.Tx, g *Group) error {
	revived := c.Revived(tx, g)
	if len(revived) == 0 {
		return nil
	}
	return &fault.Error{Kind: fault.Unavailable, Op: "send to group", Cause: outbox.ErrHeld,
		Detail: reason.TextRemovalUndone + " " + c.NameOf(tx, g.ID, revived[0]), Reason: reason.Of(reason.RemovalUndone)}
}

// EndHold forgets that the accounts which ended accepts are revived, or are claimed to be.
func (c *Engine) EndHold(tx *store.Tx, fx *core.Effects, g *Group, ended func(ident.AccountID) bool) error {
	forget := func(task *Task[[]ident.AccountID], id ident.GroupID) {
		noted, _ := task.Note(tx, id)
		if !slices.ContainsFunc(noted, ended) {
			return
		}
		if left := slices.DeleteFunc(noted, ended); len(left) == 0 {
			task.Drop(tx, id)
		} else {
			due, _ := task.Due(tx, id)
			task.SetNote(tx, id, due, left)
		}
		c.Changed(tx, fx, g.ID)
	}
	if g.Admin() {
		for _, by := range markerClaim.Accounts(tx, g.ID) {
			forget(markerClaim.For(by), g.ID)
		}
	}
	for _, id := range c.lineage(tx, g.ID) {
		for _, who := range c.notedRevived(tx, []ident.GroupID{id}) {
			if !ended(who) {
				continue
			}
			if err := c.Core.Docs(tx).Discard(devicesync.GroupRevived, string(id[:]), who[:]); err != nil {
				return err
			}
			c.Outbox.RetryAll(tx, g.ID.Key(), c.Core.NowMS())
			c.Changed(tx, fx, g.ID)
		}
		forget(taskRevived, id)
	}
	return c.Core.SaveDocuments(tx)
}

// RevivedBefore returns the accounts that were revived in the predecessors of a group.
func (c *Engine) RevivedBefore(tx *store.Tx, id ident.GroupID) []ident.AccountID {
	return c.notedRevived(tx, c.lineage(tx, id)[1:])
}

// ForgetRemoved is EndHold for the accounts that g has had and no longer has, so that an admin can invite them again.
func (c *Engine) ForgetRemoved(tx *store.Tx, fx *core.Effects, g *Group) error {
	if !g.Opens() {
		return nil
	}
	return c.EndHold(tx, fx, g, func(who ident.AccountID) bool { return !g.Includes(who) && g.State.WasMember(who) })
}

// ClaimSoon has the admins told that a message waits: soon if they never were, and otherwise within a day.
func (c *Engine) ClaimSoon(tx *store.Tx, id ident.GroupID) {
	taskRevived.add(tx, id, c.After(firstClaim))
	taskRevived.Hasten(tx, id, c.After(Day))
}

// claimRevived runs taskRevived.
func (c *Engine) claimRevived(_ context.Context, e store.GroupTask) error {
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, _ *Group) error {
		g, err := c.GetNewest(tx, e.Group)
		if err != nil {
			return err
		}
		if !g.Opens() || c.Stranded(tx, g.ID) {
			taskRevived.reschedule(tx, e.Group, c.After(time.Hour))
			return tx.Err()
		}
		revived := c.Revived(tx, g)
		own, _ := taskRevived.Note(tx, e.Group)
		if len(own) == 0 && len(revived) == 0 {
			taskRevived.Drop(tx, e.Group)
		} else {
			taskRevived.reschedule(tx, e.Group, c.After(nextClaim))
		}
		if e.Group == g.ID { // the founder of a successor invites in steps, so it may yet get the accounts of its predecessors
			// A withdrawn invitation leaves no trace for ForgetRemoved.
			gone := func(who ident.AccountID) bool { return slices.Contains(own, who) && !g.Includes(who) }
			if err := c.EndHold(tx, fx, g, gone); err != nil {
				return err
			}
		}
		return c.tellAdmins(tx, g, revived)
	})
}

// tellAdmins queues a claim for each other admin, in place of any that still waits for one who is away.
func (c *Engine) tellAdmins(tx *store.Tx, g *Group, revived []ident.AccountID) error {
	admins := slices.DeleteFunc(c.Admins(tx, g.ID), func(id ident.AccountID) bool { return slices.Contains(revived, id) })
	dropControls(tx, admins, func(b *bodyv1.Body) bool {
		return len(b.GetGroupReturn().GetRevived()) > 0 && bytes.Equal(b.GetGroupReturn().GetGroupId(), g.ID[:])
	})
	if len(revived) == 0 {
		return tx.Err()
	}
	claim := &bodyv1.GroupReturn{GroupId: g.ID[:], Revived: content.MentionBytes(revived[:min(len(revived), content.MaxReceiptIDs)])}
	for _, admin := range admins {
		if err := c.SendGroupControl(tx, admin, claim); err != nil {
			return err
		}
	}
	return tx.Err()
}

// ApplyClaim stores a member's claim in place of its last one, if this account is an admin.
func (c *Engine) ApplyClaim(tx *store.Tx, fx *core.Effects, g *Group, from ident.AccountID, revived [][]byte) {
	if !g.Admin() || g.State.Member(from) == nil {
		return
	}
	var accounts []ident.AccountID
	for _, id := range revived {
		if who := ident.AccountID(id); who != c.Core.Me && g.Includes(who) && !slices.Contains(accounts, who) {
			accounts = append(accounts, who)
		}
	}
	if len(accounts) > 0 {
		markerClaim.For(from).SetNote(tx, g.ID, store.Held, accounts)
		c.Changed(tx, fx, g.ID)
	}
}

// Claims returns the claims that wait for this account's answer, one for each account that they name.
func (c *Engine) Claims(tx *store.Tx, g *Group) (claims []Claim) {
	if !g.Admin() {
		return nil
	}
	named := map[ident.AccountID]bool{}
	for _, by := range markerClaim.Accounts(tx, g.ID) {
		accounts, _ := markerClaim.For(by).Note(tx, g.ID)
		for _, who := range accounts {
			if !named[who] && g.Includes(who) && g.State.Member(by) != nil {
				named[who] = true
				claims = append(claims, Claim{By: by, Account: who})
			}
		}
	}
	return claims
}

// ApplyKept applies an admin's answer that accounts stay. An admin who is revived has no say.
func (c *Engine) ApplyKept(tx *store.Tx, fx *core.Effects, g *Group, from ident.AccountID, kept [][]byte) error {
	if g.State == nil {
		return nil
	}
	if m := g.State.Member(from); m == nil || m.Role != groups.Admin || slices.Contains(c.Revived(tx, g), from) {
		return nil
	}
	return c.EndHold(tx, fx, g, func(who ident.AccountID) bool {
		return slices.ContainsFunc(kept, func(id []byte) bool { return bytes.Equal(id, who[:]) })
	})
}
