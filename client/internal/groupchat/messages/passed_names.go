package messages

import (
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// maxPassedNames is the number of names that count in an introduction.
const maxPassedNames = 200

// applyPassedNames applies the names in an admin's introduction, which releases up to 0.7 send.
func (c *Messages) applyPassedNames(tx *store.Tx, fx *core.Effects, g *member.Group, from ident.AccountID,
	passed []*bodyv1.MemberName) {
	if len(passed) == 0 || !member.IsAdmin(g.State, from) {
		return
	}
	list := &groups.NameList{Author: from}
	for _, n := range passed[:min(len(passed), maxPassedNames)] {
		if len(n.GetAccount()) == len(from) && len(n.GetName()) <= content.MaxName {
			list.Names = append(list.Names, groups.MemberName{Account: ident.AccountID(n.GetAccount()), Name: n.GetName()})
		}
	}
	if c.learnNames(tx, g, list) {
		c.Changed(tx, fx, g.ID)
	}
}
