package client_test

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

// friends makes accounts that have approved each other.
func friends(t testing.TB, cluster home, names ...string) (out []*device) {
	t.Helper()
	for _, name := range names {
		d, _ := create(t, cluster, name)
		out = append(out, d)
	}
	for _, a := range out {
		for _, b := range out {
			if a != b {
				if _, err := a.AddContact(patient(t), b.id(), ""); err != nil {
					t.Fatalf("add contact: %v", err)
				}
			}
		}
	}
	return out
}

func (d *device) group(t testing.TB, name string) client.Group {
	t.Helper()
	return d.groupOf(t, name, client.GroupShared)
}

func (d *device) groupOf(t testing.TB, name string, form client.GroupForm) client.Group {
	t.Helper()
	g, err := d.CreateGroup(patient(t), client.GroupInfo{Name: &name}, form)
	if err != nil {
		t.Fatalf("create group: %v", err)
	}
	return g
}

// in waits until f holds of a group.
func (d *device) in(t testing.TB, id ident.GroupID, what string, f func(client.Group) bool) client.Group {
	t.Helper()
	g, err := d.Group(id).Wait(patient(t), f)
	if err != nil {
		t.Fatalf("wait until %s: %v; have %+v", what, err, g)
	}
	return g
}

func status(want client.GroupStatus) func(client.Group) bool {
	return func(g client.Group) bool { return g.Status == want }
}

func members(n int) func(client.Group) bool {
	return func(g client.Group) bool { return g.Status == client.GroupJoined && len(inside(g)) == n }
}

func inside(g client.Group) (out []ident.AccountID) {
	for _, m := range g.Members {
		if m.Status != "invited" {
			out = append(out, m.Account)
		}
	}
	return out
}

func (d *device) add(t testing.TB, id ident.GroupID, who ...*device) {
	t.Helper()
	var ids []ident.AccountID
	for _, w := range who {
		ids = append(ids, w.id())
	}
	if err := d.Group(id).Add(patient(t), 0, ids...); err != nil {
		t.Fatalf("add: %v", err)
	}
}

// band makes a group of friends, the first its admin.
func band(t testing.TB, cluster home, names ...string) ([]*device, ident.GroupID) {
	t.Helper()
	all := friends(t, cluster, names...)
	g := all[0].group(t, "band")
	all[0].add(t, g.ID, all[1:]...)
	for _, d := range all {
		d.in(t, g.ID, "all are members", members(len(all)))
	}
	return all, g.ID
}

func ok(t testing.TB, what string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// open makes a public group and a link of it.
func (d *device) open(t testing.TB, name string, uses int) (ident.GroupID, client.GroupLink) {
	t.Helper()
	g := d.groupOf(t, name, client.GroupPublic)
	if g.Form != client.GroupPublic {
		t.Errorf("made a group of form %q, want public", g.Form)
	}
	l, err := d.Group(g.ID).CreateLink(patient(t), time.Now().Add(time.Hour), uses, 0)
	ok(t, "link", err)
	return g.ID, l
}

// walkIn joins by a link, at once.
func (d *device) walkIn(t testing.TB, link client.GroupLink) client.Group {
	t.Helper()
	g, err := d.JoinGroup(patient(t), link.Link)
	ok(t, "join", err)
	if g.Status != client.GroupJoined || g.Form != client.GroupPublic {
		t.Fatalf("the link made the group %s of form %q, pending %+v, want joined and public", g.Status,
			g.Form, g.Pending)
	}
	return g
}
