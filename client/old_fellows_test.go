package client_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// kindsOfFirstMail lists the mail with which an account can approach another. Each function sends one kind, and returns a check
// of its arrival.
var kindsOfFirstMail = []struct {
	name string
	send func(t *testing.T, from, to *device) (arrived func() bool)
}{
	{"text", func(t *testing.T, from, to *device) func() bool {
		from.send(t, to.id(), "hello")
		return func() bool { return to.hasRow(t, from, func(m client.Message) bool { return m.Text == "hello" }) }
	}},
	{"edit", func(t *testing.T, from, to *device) func() bool {
		sent := from.send(t, to.id(), "helo")
		_, err := from.Message(client.Ref{Author: from.id(), ID: sent.ID}).Edit(patient(t), "corrected")
		must(t, err)
		return func() bool { return to.hasRow(t, from, func(m client.Message) bool { return m.Text == "corrected" }) }
	}},
	{"reaction", func(t *testing.T, from, to *device) func() bool {
		sent := from.send(t, to.id(), "good news")
		_, err := from.Message(client.Ref{Author: from.id(), ID: sent.ID}).React(patient(t), "👍")
		must(t, err)
		return func() bool { return to.hasRow(t, from, func(m client.Message) bool { return len(m.Reactions) > 0 }) }
	}},
	{"call", func(t *testing.T, from, to *device) func() bool {
		c, err := from.StartCall(patient(t), to.id(), call.Options{})
		must(t, err)
		time.Sleep(3 * time.Second)
		c.Hangup()
		return func() bool {
			return to.hasRow(t, from, func(m client.Message) bool { return m.Notice != nil && m.Notice.Call != nil })
		}
	}},
	{"invitation", func(t *testing.T, from, to *device) func() bool {
		g, err := from.CreateGroup(patient(t), client.GroupInfo{Name: new("choir")}, client.GroupShared)
		must(t, err)
		must(t, from.Group(g.ID).Add(patient(t), 0, to.id()))
		return func() bool {
			got, err := to.Group(g.ID).Get(t.Context())
			return err == nil && got.Status == client.GroupInvited
		}
	}},
	{"offer of a username", func(t *testing.T, from, to *device) func() bool {
		name := from.Username("kestrel-" + strings.ToLower(from.cfg.Label))
		must(t, name.Claim(patient(t), nil))
		must(t, name.Transfer(patient(t), to.id()))
		return func() bool {
			names, err := to.Usernames(t.Context())
			must(t, err)
			return len(names) == 1
		}
	}},
}

// hasRow reports whether the conversation with a sender has a verified message that fits.
func (d *device) hasRow(t *testing.T, from *device, fits func(client.Message) bool) bool {
	t.Helper()
	all, err := d.Messages(t.Context(), client.Filter{Conversation: from.id().String()})
	must(t, err)
	return slices.ContainsFunc(all, func(m client.Message) bool { return !m.Unverified && fits(m) })
}

// foundClub makes a group of an admin and a contact.
func foundClub(t *testing.T, admin, member *device) ident.GroupID {
	t.Helper()
	g, err := admin.CreateGroup(patient(t), client.GroupInfo{Name: new("club")}, client.GroupShared)
	must(t, err)
	admitToClub(t, g.ID, admin, member)
	return g.ID
}

func admitToClub(t *testing.T, id ident.GroupID, admin, member *device) {
	t.Helper()
	_, err := member.AddContact(patient(t), admin.id(), "")
	must(t, err)
	must(t, admin.Group(id).Add(patient(t), 0, member.id()))
	time.Sleep(10 * time.Second)
}

func TestEveryKindOfMailOfAnOldFellowMemberArrives(t *testing.T) {
	testenv.Extended(t)
	onOneNode(t, func(t *testing.T, w *swarmtest.World) {
		must(t, w.SetLimit(t.Context(), "name-stamp-bits", 1))
		alice, bob, old := createIn(t, w, "alice"), createIn(t, w, "bob"), createOld(t, w, "Olga")
		admitToClub(t, foundClub(t, alice, bob), alice, old)
		for _, kind := range kindsOfFirstMail {
			addCertificate(t, old)
			arrived := kind.send(t, old, bob)
			time.Sleep(20 * time.Second)
			if !arrived() {
				t.Errorf("the %s has not arrived", kind.name)
			}
		}
	})
}

// addCertificate stands for another week, after which no fellow member has the account's newest certificate.
func addCertificate(t *testing.T, d *device) {
	t.Helper()
	_, err := d.Device(d.Account().Device).Rename(patient(t), fmt.Sprint("after generation ", d.Account().Generation))
	must(t, err)
}

func TestMailOfAnOldNewcomerArrivesOnceHerJoinIsRead(t *testing.T) {
	testenv.Extended(t)
	for name, catchUp := range map[string]func(*testing.T, *device){
		"app":     func(*testing.T, *device) { time.Sleep(10 * time.Second) },
		"command": func(t *testing.T, d *device) { must(t, d.SyncToHeads(patient(t))) },
	} {
		t.Run(name, func(t *testing.T) {
			onOneNode(t, func(t *testing.T, w *swarmtest.World) {
				w.Net.Shape(memnet.Quality{Delay: 20 * time.Millisecond})
				alice, bob, old := createIn(t, w, "alice"), createIn(t, w, "bob"), createOld(t, w, "Olga")
				club := foundClub(t, alice, bob)
				bob.stop()
				admitToClub(t, club, alice, old)
				addCertificate(t, old)
				old.send(t, bob.id(), "hello")
				time.Sleep(10 * time.Second)
				bob = bob.reopen(t)
				catchUp(t, bob)
				bob.wantFrom(t, old.id(), []string{"hello"}, nil)
			})
		})
	}
}

func TestNoKindOfMailOfAStrangerCausesALookup(t *testing.T) {
	testenv.Extended(t)
	onOneNode(t, func(t *testing.T, w *swarmtest.World) {
		must(t, w.SetLimit(t.Context(), "name-stamp-bits", 1))
		bob, lookups := createCounting(t, w, "Bob")
		foundClub(t, createIn(t, w, "alice"), bob)
		time.Sleep(time.Minute)
		before := lookups.count.Load()
		// The young stranger's invitation arrives, and must not make her a fellow member.
		young, old := createIn(t, w, "young"), createOld(t, w, "Olga")
		for _, stranger := range []*device{young, old} {
			for _, kind := range kindsOfFirstMail {
				kind.send(t, stranger, bob)
			}
			time.Sleep(20 * time.Second)
		}
		must(t, bob.SyncToHeads(patient(t)))
		if got := lookups.count.Load() - before; got != 0 {
			t.Errorf("got %d lookups, want none", got)
		}
		if got := bob.requests(t); len(got) != 2 {
			t.Errorf("got the requests %+v, want one of each stranger", got)
		}
	})
}
