package year

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client"
)

// losePhone replaces a person's only device with one that has the phrase alone. The new one inherits all that the old
// one had to show, and gets what is written in between.
func (y *year) losePhone(d *device) {
	time.Sleep(allowance)
	y.must("back up", d.Backup().Now(y.patient()))
	d.close(y)

	mother := y.person("mother").devices[0]
	mother.visit(y, func() { y.write(mother, d.owner.id, &message{readers: []*person{mother.owner, d.owner}}) })

	d.cfg.Dir = y.t.TempDir()
	c, _, err := client.Restore(y.patient(), d.cfg, d.owner.phrase, client.RestoreOptions{NoWait: true})
	y.must("recover", err)
	d.run(y, c)
	d.awaited = []string{"no reachable device of this account has the group's keys", "the backup is on: "}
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
				y.write(admin, g.id, &message{group: g, readers: slices.Clone(g.members)})
				time.Sleep(5 * time.Second)
				y.must("approve the return to "+name, admin.Group(g.id).Approve(y.patient(), d.owner.id))
			})
		}
	}
}

// hostGuest adds somebody to the family's group who then deletes his account.
func (y *year) hostGuest(host *device) {
	guest, family := y.addDevice(&person{name: "guest"}, daily), y.groups["family"]
	c, phrase, err := client.Create(y.patient(), guest.cfg, "guest")
	y.must("create the guest", err)
	guest.run(y, c)
	defer func() { guest.stop() }()
	id := c.Account().ID
	_, err = guest.AddContact(y.patient(), host.owner.id, "")
	y.must("add the host", err)
	_, err = host.AddContact(y.patient(), id, "")
	y.must("add the guest", err)
	y.must("invite the guest", host.Group(family.id).Add(y.patient(), 0, id))
	time.Sleep(allowance)
	_, err = guest.DeleteAccount(y.patient(), phrase)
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
