package year

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

// daysWithoutPhone is how long it takes to replace a lost phone.
const daysWithoutPhone = 7

// losePhone makes the running visit the last of a person's only device. Nobody forces a backup, so the next device owes
// all that this one showed before the visit, except disappearing messages.
func (y *year) losePhone(d *device) {
	p := d.owner
	p.lostPhoneOn = y.today()
	y.addDay(y.today() + daysWithoutPhone)
	isOwner := func(other *person) bool { return other == p }
	for _, f := range y.facts {
		if f.seen[d] && (f.about == nil || f.about.expires.IsZero()) {
			continue
		}
		f.people = slices.DeleteFunc(slices.Clone(f.people), isOwner)
		if f.about != nil && f.about.arrival == f {
			f.about.readers = slices.DeleteFunc(slices.Clone(f.about.readers), isOwner)
		}
	}
}

// withPhones returns the people who have not lost theirs.
func withPhones(people []*person) []*person {
	return slices.DeleteFunc(slices.Clone(people), func(p *person) bool { return p.lostPhoneOn != 0 })
}

// replacePhones recovers the accounts of those who have been without a phone for long enough.
func (y *year) replacePhones() {
	for _, p := range y.people {
		if p.lostPhoneOn != 0 && y.today() >= p.lostPhoneOn+daysWithoutPhone {
			y.replacePhone(p.devices[0])
		}
	}
}

// replacePhone starts a device that has the phrase alone. It gets the backup, a message that was sent to the lost phone,
// and what its groups write before they admit it again.
func (y *year) replacePhone(d *device) {
	d.owner.lostPhoneOn = 0
	mother := y.person("mother").devices[0]
	mother.visit(y, func() { y.write(mother, d.owner.id, &message{readers: []*person{mother.owner, d.owner}}) })

	d.cfg.Dir = y.t.TempDir()
	c, _, err := client.Restore(y.patient(), d.cfg, d.owner.phrase, client.RestoreOptions{NoWait: true})
	y.must("recover", err)
	d.run(y, c)
	d.awaited = []string{"no reachable device of this account has the group's keys", "the backup is on: ",
		"restored the backup of "}
	y.must("restore the backup", d.WaitHistories(y.patient()))
	time.Sleep(2 * allowance)

	mother.visit(y, func() {
		sent, err := mother.Contact(d.owner.id).ResendStranded(y.patient())
		if err != nil || len(sent) != 1 {
			y.t.Errorf("the mother sends %d messages again (%v), want 1", len(sent), err)
		}
	})
	for _, name := range slices.Sorted(maps.Keys(y.groups)) {
		g := y.groups[name]
		if admin := g.members[0].devices[0]; slices.Contains(g.members, d.owner) {
			admin.visit(y, func() {
				y.write(d, g.id, g.newMessage(nil))
				y.write(admin, g.id, g.newMessage(nil))
				time.Sleep(5 * time.Second)
				y.must("approve the return to "+name, admin.Group(g.id).Approve(y.patient(), d.owner.id, 0))
			})
		}
	}
	d.close(y)
}

// hostGuest adds somebody to the family's group who then deletes his account.
func (y *year) hostGuest(host *device) {
	guest, family := y.meet("guest", host), y.groups["family"]
	defer func() { guest.stop() }()
	id := guest.owner.id
	y.must("invite the guest", host.Group(family.id).Add(y.patient(), 0, id))
	time.Sleep(allowance)
	_, err := guest.DeleteAccount(y.patient(), guest.owner.phrase)
	y.must("delete the guest's account", err)

	y.expectOfGroup(host, "family", "the guest's departure", slices.Clone(family.members), func(g client.Group) bool {
		return !slices.ContainsFunc(g.Members, func(m client.GroupMember) bool { return m.Account == id })
	})
	y.expect(fact{what: "the deletion of the guest's account", people: []*person{host.owner}, stored: after(host),
		holds: func(d *device) error {
			contact, err := d.Contact(id).Get(y.t.Context())
			if err == nil && !contact.Deleted {
				err = errors.New("it shows him as an ordinary contact")
			}
			return err
		}})
}
