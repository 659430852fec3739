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

// smallGroup is the largest group whose newcomers get the members' names in an introduction too. That costs the square of its size.
const smallGroup = 16

// IntroduceMembers sends this account's profile and the members' own names to the newcomers of a small group. Releases up to
// 0.6 read no lists of names.
func (c *Messages) IntroduceMembers(tx *store.Tx, fx *core.Effects, g *member.Group) error {
	members := g.State.Members()
	if len(members) < 2 || len(members) > smallGroup {
		return nil
	}
	body := &bodyv1.Body{Profile: new(bodyv1.Profile)}
	c.People.AddProfile(tx, body, 0)
	for _, m := range members {
		if name, _ := c.People.ChosenName(tx, m.Account); name != "" && m.Account != c.Core.Me {
			body.Profile.Members = append(body.Profile.Members, &bodyv1.MemberName{Account: m.Account[:], Name: name})
		}
	}
	fx.Kick(g.ID)
	return c.queueIntroduction(tx, g, body)
}

// applyPassedNames applies the names in an admin's introduction.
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
