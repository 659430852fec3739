package member

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// Anyone with a link to a public group can join under the ID of another account, which never vouched for that
// member's key. An admin's device therefore fetches the certificates of every self-joined member and removes
// those with forged credentials. It does not ban them: the real account is not at fault.

// CheckSelfJoins verifies, on an admin's device, the members who self-joined in the newest commit, or all
// self-joined members if the account has just become an admin.
func (c *Engine) CheckSelfJoins(tx *store.Tx, fx *core.Effects, g *Group, was *Before) error {
	if !g.Admin() {
		return nil
	}
	admin := slices.ContainsFunc(was.Members, func(m *groups.Member) bool {
		return m.Account == c.Core.Me &&
			m.Role == groups.Admin
	})
	index, _ := g.State.Head()
	if !admin {
		return c.auditSelfJoins(tx, g)
	}
	for _, m := range g.State.Members() {
		if m.Door && m.Joined == index {
			_ = c.CheckCredential(tx, g.ID, m) // checkVouches handles the result
		}
	}
	return tx.Err()
}

// auditSelfJoins verifies all self-joined members on an admin's device. It requests missing certificates and
// removes the members whose credentials are known to be forged.
func (c *Engine) auditSelfJoins(tx *store.Tx, g *Group) error {
	if !g.Admin() {
		return nil
	}
	for _, m := range g.State.Members() {
		if m.Door && m.Account != c.Core.Me {
			_ = c.CheckCredential(tx, g.ID, m)
		}
	}
	return c.removeForged(tx, g)
}

// removeForged queues the removal of members with forged credentials, once each. The caller must kick the
// group afterwards.
func (c *Engine) removeForged(tx *store.Tx, g *Group) error {
	if !g.Admin() {
		return nil
	}
	wanted := map[groups.Target]bool{}
	for _, row := range tx.GroupChanges(g.ID) {
		w, err := DecodePending(row.Want)
		if err != nil {
			return err
		}
		if ch, err := groups.DecodeChange(w.Change); err == nil && ch.Kind == groups.KindRemove {
			for _, t := range ch.Targets {
				wanted[t] = true
			}
		}
	}
	ch := groups.Change{Kind: groups.KindRemove}
	for _, m := range g.State.Members() {
		t := groups.Target{Account: m.Account, Joined: m.Joined}
		if good, known := tx.GroupVouched(g.ID, m.Account, m.Joined); known && !good &&
			m.Account != c.Core.Me && !wanted[t] {
			ch.Targets = append(ch.Targets, t)
		}
	}
	if len(ch.Targets) == 0 {
		return tx.Err()
	}
	_, err := c.QueuePending(tx, g.ID, WantChange(ch))
	return err
}

// forged handles a member that impersonates account id. Its messages are deleted, unless the account was a
// member before: then they may be genuine, and stay marked as unverified.
func (c *Engine) forged(tx *store.Tx, fx *core.Effects, g *Group, id ident.AccountID) error {
	if !g.State.WasMember(id) {
		rows, err := tx.Messages(store.Query{Conversation: c.ConversationOf(tx, g.ID).String()})
		if err != nil {
			return err
		}
		for _, m := range rows {
			if m.Sender == id && m.Unverified {
				tx.RemoveForGood(&m, c.Core.NowMS())
				m.Deleted, m.Text, m.Body = true, "", nil
				c.Convs.EmitUpdate(tx, fx, m)
			}
		}
	}
	text := core.Short(id) + " is a member with a key that their account has not certified"
	if g.Admin() {
		text += ", and is removed"
	}
	c.EmitNotice(tx, fx, g, text, reason.Of(reason.GroupMemberForged, "name", core.Short(id)))
	return c.removeForged(tx, g)
}
