package year

import (
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// event happens once, at the first visit of a person's first device from a day on.
type event struct {
	day    int
	person string
	name   string
	do     func(y *year, d *device)
}

var events = []event{
	{30, "mother", "the cousin is added to the family", func(y *year, d *device) { y.add(d, "family", "cousin") }},
	{60, "son", "a group gets a timer", func(y *year, d *device) {
		y.createGroup(d, "gossip", "mother", "aunt", "cousin")
		y.setTimer(d, "gossip", 14*day)
	}},
	{100, "son", "a group is founded while its members are away", func(y *year, d *device) {
		y.createGroup(d, "birthday", "daughter", "grandmother", "uncle", "cousin")
	}},
	{120, "son", "he takes over the group of a neighbour who is gone", (*year).takeOverStreet},
	{150, "mother", "the family's group is renamed", func(y *year, d *device) { y.rename(d, "family", "all of us") }},
	{195, "son", "the parents are invited during their holiday", func(y *year, d *device) {
		y.add(d, "birthday", "mother", "father")
	}},
	{250, "cousin", "he loses his only phone", (*year).losePhone},
	{270, "daughter", "she links a laptop, which gets her history and its files", func(y *year, d *device) {
		laptop := y.link(d, weekly)
		time.Sleep(2 * allowance)
		laptop.close(y)
	}},
	{320, "mother", "a guest joins the family, and deletes his account", (*year).hostGuest},
}

// happen runs the events that are due on a device.
func (y *year) happen(d *device) {
	y.pending = slices.DeleteFunc(y.pending, func(e event) bool {
		if e.day > y.today() || d != y.person(e.person).devices[0] {
			return false
		}
		e.do(y, d)
		return true
	})
	y.pending = append(y.pending, y.later...)
	y.later = nil
}

func (y *year) createGroup(d *device, name string, members ...string) {
	g, err := d.CreateGroup(y.patient(), client.GroupInfo{Name: &name}, client.GroupShared)
	y.must("create the group "+name, err)
	y.groups[name] = &group{id: g.ID, members: []*person{d.owner}}
	y.add(d, name, members...)
}

// add invites people to a group. They are contacts, so their devices join by themselves.
func (y *year) add(d *device, name string, members ...string) {
	people, ids := []*person{d.owner}, []ident.AccountID(nil)
	for _, member := range members {
		people, ids = append(people, y.person(member)), append(ids, y.person(member).id)
	}
	y.must("add to "+name, d.Group(y.groups[name].id).Add(y.patient(), 0, ids...))
	y.expectOfGroup(d, name, "the invitation to "+name, people,
		func(g client.Group) bool { return g.Status == client.GroupJoined })
}

func (y *year) rename(d *device, name, to string) {
	g := y.groups[name]
	y.must("rename "+name, d.Group(g.id).SetInfo(y.patient(), client.GroupInfo{Name: &to}))
	y.expectOfGroup(d, name, "the new name of "+name, slices.Clone(g.members),
		func(g client.Group) bool { return g.Name == to })
}

// setTimer is for a group that has no messages yet.
func (y *year) setTimer(d *device, name string, after time.Duration) {
	g := y.groups[name]
	y.must("set the timer of "+name, d.Conversation(g.id).SetTimer(y.patient(), client.Timer{After: after}))
	g.timer = after
}

func (y *year) expectOfGroup(by *device, name, what string, people []*person, want func(client.Group) bool) {
	y.expect(fact{what: what, people: people, stored: after(by), holds: func(d *device) error {
		g, err := d.Group(y.groups[name].id).Get(y.t.Context())
		if err == nil && !want(g) {
			err = fmt.Errorf("it shows %q as %s (%s)", g.Name, g.Status, g.Cause)
		}
		return err
	}})
}
