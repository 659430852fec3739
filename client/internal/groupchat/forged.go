package groupchat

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

// checkSelfJoins verifies, on an admin's device, the members who self-joined in the newest commit, or all
// self-joined members if the account has just become an admin.
func (c *Groups) checkSelfJoins(tx *store.Tx, fx *core.Effects, g *group, was *before) error {
	if !g.admin() {
		return nil
	}
	admin := slices.ContainsFunc(was.Members, func(m *groups.Member) bool {
		return m.Account == c.core.Me &&
			m.Role == groups.Admin
	})
	index, _ := g.state.Head()
	if !admin {
		return c.auditSelfJoins(tx, g)
	}
	for _, m := range g.state.Members() {
		if m.Door && m.Joined == index {
			_ = c.checkGroupCredential(tx, g.ID, m) // checkVouches handles the result
		}
	}
	return tx.Err()
}

// auditSelfJoins verifies all self-joined members on an admin's device. It requests missing certificates and
// removes the members whose credentials are known to be forged.
func (c *Groups) auditSelfJoins(tx *store.Tx, g *group) error {
	if !g.admin() {
		return nil
	}
	for _, m := range g.state.Members() {
		if m.Door && m.Account != c.core.Me {
			_ = c.checkGroupCredential(tx, g.ID, m)
		}
	}
	return c.removeForged(tx, g)
}

// removeForged queues the removal of members with forged credentials, once each. The caller must kick the
// group afterwards.
func (c *Groups) removeForged(tx *store.Tx, g *group) error {
	if !g.admin() {
		return nil
	}
	wanted := map[groups.Target]bool{}
	for _, row := range tx.GroupChanges(g.ID) {
		w, err := decodePending(row.Want)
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
	for _, m := range g.state.Members() {
		t := groups.Target{Account: m.Account, Joined: m.Joined}
		if good, known := tx.GroupVouched(g.ID, m.Account, m.Joined); known && !good &&
			m.Account != c.core.Me && !wanted[t] {
			ch.Targets = append(ch.Targets, t)
		}
	}
	if len(ch.Targets) == 0 {
		return tx.Err()
	}
	_, err := c.queuePending(tx, g.ID, wantChange(ch))
	return err
}

// forged handles a member that impersonates account id. Its messages are deleted, unless the account was a
// member before: then they may be genuine, and stay marked as unverified.
func (c *Groups) forged(tx *store.Tx, fx *core.Effects, g *group, id ident.AccountID) error {
	if !g.state.WasMember(id) {
		rows, err := tx.Messages(store.Query{Conversation: c.ConversationOf(g.ID).String()})
		if err != nil {
			return err
		}
		for _, m := range rows {
			if m.Sender == id && m.Unverified {
				tx.RemoveForGood(&m, c.core.NowMS())
				m.Deleted, m.Text, m.Body = true, "", nil
				c.convs.EmitUpdate(tx, fx, m)
			}
		}
	}
	text := core.Short(id) + " is a member with a key that their account has not certified"
	if g.admin() {
		text += ", and is removed"
	}
	c.emitNotice(fx, g, text, reason.Of(reason.GroupMemberForged, "name", core.Short(id)))
	return c.removeForged(tx, g)
}
