package messages

import (
	"crypto/rand"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// QueueSignal sends a body that leaves no row, and has the group followed for the answers.
func (c *Messages) QueueSignal(tx *store.Tx, fx *core.Effects, id ident.GroupID, body *bodyv1.Body) error {
	stamp := store.Stamp{At: unixms.Of(fx.Now)}
	rand.Read(stamp.Change[:])
	_, err := c.QueueChange(tx, id, stamp, body)
	c.Hurry(c.Newest(tx, id))
	fx.Kick(id)
	return err
}

// HasMember reports whether an account is a member of a group that this device can read.
func (c *Messages) HasMember(tx *store.Tx, id ident.GroupID, account ident.AccountID) bool {
	g, err := c.GetNewest(tx, id)
	return err == nil && g.Opens() && g.State.Member(account) != nil
}

// Fellows returns the members of all groups that this account is in.
func (c *Messages) Fellows(tx *store.Tx) map[ident.AccountID]bool {
	fellows := map[ident.AccountID]bool{}
	for _, id := range tx.GroupIDs() {
		g, err := c.Get(tx, id)
		if err != nil || !g.Opens() || !c.Shown(tx, id) || g.State.Member(c.Core.Me) == nil {
			continue
		}
		for _, m := range g.State.Members() {
			fellows[m.Account] = true
		}
	}
	return fellows
}

// IsSmallAndClosed reports whether a group has at most limit members, and is not public.
func (c *Messages) IsSmallAndClosed(tx *store.Tx, id ident.GroupID, limit int) bool {
	g, err := c.GetNewest(tx, id)
	return err == nil && g.Opens() && g.State.Form() != groups.FormPublic && len(g.State.Members()) <= limit
}

// IsVerified reports whether a member's account is known to vouch for its keys in the group. Missing
// certificates are fetched in the background.
func (c *Messages) IsVerified(tx *store.Tx, id ident.GroupID, account ident.AccountID) bool {
	g, err := c.GetNewest(tx, id)
	if err != nil || !g.Opens() {
		return false
	}
	verified, _ := c.VerifyMember(tx, g, account, false)
	return verified
}
