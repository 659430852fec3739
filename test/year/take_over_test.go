package year

import (
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/directory"
)

// noticeDays is how long a take-over is announced before it takes effect.
const noticeDays = 7

// foundStreet has a neighbour create a group with some of the family, whose devices run. He is never online again.
func (y *year) foundStreet(members ...string) {
	var devices []*device
	for _, name := range members {
		devices = append(devices, y.person(name).devices[0])
	}
	neighbour := y.meet("neighbour", devices...)
	name := "street"
	g, err := neighbour.CreateGroup(y.patient(), client.GroupInfo{Name: &name}, client.GroupShared)
	y.must("create the group "+name, err)
	y.groups[name] = &group{id: g.ID}
	for _, d := range devices {
		y.must("add to "+name, neighbour.Group(g.ID).Add(y.patient(), 0, d.owner.id))
	}
	time.Sleep(allowance)
	neighbour.stop()
}

// takeOverStreet announces the take-over, and expects it to have taken effect at a visit after the notice.
func (y *year) takeOverStreet(d *device) {
	g := y.groups["street"]
	y.must("take over", d.Group(g.id).TakeOver(y.patient()))
	due := y.today() + noticeDays + 1
	y.addDay(due)
	y.later = append(y.later, event{due, d.owner.name, "the take-over takes effect", func(y *year, d *device) {
		isAdmin := func(m client.GroupMember) bool { return m.Account == d.owner.id && m.Role == client.RoleAdmin }
		y.expectOfGroup(d, "street", "the take-over", slices.Clone(g.members), func(g client.Group) bool {
			return g.Status == client.GroupJoined && slices.ContainsFunc(g.Members, isAdmin)
		})
	}})
}

// tellsOfAbandonment reports whether a notice rightly says that the neighbour is gone, or has been replaced.
func (y *year) tellsOfAbandonment(notice string) bool {
	text, ofStreet := strings.CutPrefix(notice, "group street: ")
	told := strings.HasPrefix(text, "no admin has been active") || strings.Contains(text, "taken over, because no admin")
	return ofStreet && told && y.today() >= directory.DefaultKeepDays
}
