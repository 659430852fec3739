package stories

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/unixms"
)

// appoint makes the user with a label a steward, or ends that.
func appoint(t *testing.T, w *swarmtest.World, label string, steward bool) {
	t.Helper()
	r, err := w.Roster(t.Context())
	must(t, "roster", err)
	u := r.Users[slices.IndexFunc(r.Users, func(u admission.User) bool { return u.Label == label })]
	must(t, "appoint", w.ChangeRoster(patient(t), admission.AppointUser(u, steward, unixms.Of(time.Now()))))
}

// flyer returns an invitation of d with the label "flyer".
func (d *device) flyer(t *testing.T, ask bool) string {
	t.Helper()
	i, err := d.Invite(patient(t), client.InviteOptions{Label: "flyer", Uses: 5, AskPseudonym: ask})
	must(t, "invite", err)
	return i.Link
}

// agree is accept for a user who has agreed to tell the pseudonym.
func agree(t *testing.T, w *swarmtest.World, name, link string) *device {
	t.Helper()
	cfg := config(t, w, name)
	cfg.Cluster, cfg.Invitation = nil, link
	c, words, err := client.CreateWith(patient(t), cfg, client.CreateOptions{Name: name, TellPseudonym: true})
	must(t, "create "+name, err)
	d := &device{Client: c, cfg: cfg, words: words}
	d.run(t)
	time.Sleep(10 * time.Second)
	return d
}

// userOf returns the entry that the steward d knows to be other's.
func (d *device) userOf(t *testing.T, other *device) (client.ClusterUser, bool) {
	t.Helper()
	users, err := d.Steward().Users(patient(t))
	must(t, "list users", err)
	at := slices.IndexFunc(users, func(u client.ClusterUser) bool { return u.Account == other.id() })
	if at < 0 {
		return client.ClusterUser{}, false
	}
	return users[at], true
}

func (d *device) isNoSteward(t *testing.T, when string) {
	t.Helper()
	_, state := d.Steward().State(patient(t))
	_, users := d.Steward().Users(patient(t))
	if !errors.Is(state, client.ErrDenied) || !errors.Is(users, client.ErrDenied) {
		t.Errorf("%s %s: got %v and %v, want Denied", d.cfg.Label, when, state, users)
	}
}

func TestStewardRemovesTheRightOneOfTwoAndUndoesIt(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		for range 4 {
			w.Join(t)
		}
		time.Sleep(time.Minute) // until the replicas are placed
		alice := invited(t, w, "alice")
		alice.isNoSteward(t, "before her appointment")
		appoint(t, w, "alice", true)
		flyer := alice.flyer(t, true)
		bob, carol := agree(t, w, "bob", flyer), agree(t, w, "carol", flyer)
		bob.isNoSteward(t, "as a user")
		laptop := alice.join(t, w, "laptop")
		time.Sleep(10 * time.Second)

		u, known := laptop.userOf(t, bob)
		standing, err := bob.Standing(patient(t))
		must(t, "standing", err)
		if !known || u.ID != standing.ID || u.Label != standing.Label {
			t.Fatalf("got %+v, want Bob's %+v", u, standing)
		}
		removed, err := laptop.Steward().Revoke(patient(t), u)
		must(t, "revoke", err)
		bob.isPutOut(t, "revoked")
		talk(t, alice, carol, "still here")
		_, err = bob.Send(patient(t), alice.id(), client.Outgoing{Text: "let me in"})
		must(t, "queue", err)
		if _, err := alice.Steward().SetCanInvite(patient(t), u, true); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("an order for an outdated entry: got %v, want Invalid", err)
		}
		_, err = alice.Steward().Readmit(patient(t), removed)
		must(t, "readmit", err)
		alice.gets(t, "let me in")

		state, err := alice.Steward().State(patient(t))
		if err != nil || len(state.Problems) > 0 || state.NodesUp != 5 || state.Users != 3 || state.OrdersLeft != 8 || state.FreeBytes <= 0 {
			t.Errorf("got %+v, %v; want a healthy cluster", state, err)
		}
		for i := range 5 { // one of them is her guard
			w.Crash(t, i)
			time.Sleep(time.Minute)
			state, err = alice.Steward().State(patient(t))
			if err != nil || state.NodesUp != 4 || len(state.Problems) == 0 || !strings.HasPrefix(state.Problems[0].Command, "swarmd ") {
				t.Errorf("without node %d: got %+v, %v; want a problem", i, state, err)
			}
			w.Restart(t, i)
		}
		appoint(t, w, "alice", false)
		time.Sleep(time.Second) // until all signers have applied it
		alice.isNoSteward(t, "after her dismissal")
	})
}

func TestPseudonymGoesOnlyToTheStewardWhoAsked(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		must(t, "allow", w.SetLimit(patient(t), "user-invites", 20))
		alice, mallory := invited(t, w, "alice"), invited(t, w, "mallory")
		appoint(t, w, "alice", true)
		if _, err := mallory.Invite(patient(t), client.InviteOptions{AskPseudonym: true}); !errors.Is(err, client.ErrDenied) {
			t.Errorf("an ordinary user asks: got %v, want Denied", err)
		}
		// forge makes a link lead to Mallory, and ask.
		forge := func(text string) string {
			l, err := admission.ParseLink(text)
			must(t, "parse", err)
			l.Inviter = mallory.id()
			l.Token = admission.Token(mallory.sharedKey(t), admission.Change{Subject: l.Asking(), Uses: 5, Time: unixms.Of(time.Now().Add(time.Hour))})
			return l.Text()
		}
		asking := alice.flyer(t, true)
		unwarned, err := accept(t, w, "unwarned", asking)
		must(t, "create", err)
		existing := invited(t, w, "existing")
		must(t, "accept", existing.AcceptInvitation(patient(t), asking))
		silent := []*device{unwarned, existing, agree(t, w, "unasked", alice.flyer(t, false)),
			agree(t, w, "forged", forge(mallory.flyer(t, false))), agree(t, w, "diverted", forge(asking))}

		appoint(t, w, "mallory", true) // so that she can show what she has learned
		if !mallory.approves(t, silent[3]) || !mallory.approves(t, silent[4]) {
			t.Fatal("the forged links make no contacts, so they test nothing")
		}
		told := agree(t, w, "told", asking)
		for _, d := range append(silent, told) {
			_, toAlice := alice.userOf(t, d)
			_, toMallory := mallory.userOf(t, d)
			if toAlice != (d == told) || toMallory {
				t.Errorf("%s is known to Alice: %v, to Mallory: %v", d.cfg.Label, toAlice, toMallory)
			}
		}
	})
}

// asksWithSharedKey returns the answer to a removed device whose client is modified.
func (d *device) asksWithSharedKey(t *testing.T, w *swarmtest.World) error {
	t.Helper()
	n := w.Nodes()[0]
	conn, err := rpc.DialNode(n.ID, []string{n.ClientAddr}, w.Net.Host("modified").DialContext)
	must(t, "dial", err)
	defer conn.Close()
	key := d.sharedKey(t)
	_, err = rpc.FetchReport(patient(t), conn, key.Public(), admission.Pass(key, n.ID))
	return err
}

func TestStewardshipSurvivesARestoreButNotOnARemovedDevice(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice := invited(t, w, "alice")
		appoint(t, w, "alice", true)
		bob, phone := agree(t, w, "bob", alice.flyer(t, true)), alice.join(t, w, "phone")
		u, _ := alice.userOf(t, bob)
		u, err := alice.Steward().SetCanInvite(patient(t), u, true)
		must(t, "let Bob invite", err)
		backup, err := w.SaveBackup(patient(t))
		must(t, "save backup", err)

		r, err := w.Roster(t.Context())
		must(t, "roster", err)
		entries, err := admission.AppendPage(nil, r.Page(admission.Key{}))
		must(t, "read entries", err)
		bobs := entries[slices.IndexFunc(entries, func(e admission.Entry) bool { return e.Key.ID() == u.ID })]
		order, _ := bobs.Order(admission.Forbid, alice.sharedKey(t).Public(), &directory.Directory{Cluster: w.ClusterFile().ID}, unixms.Of(time.Now()))
		captured := order.Sign(alice.sharedKey(t))
		must(t, "the original order", enroll(t, w, captured))

		must(t, "the phone before its removal", alice.asksWithSharedKey(t, w))
		phone.stop()
		must(t, "remove the phone", alice.Device(phone.device).Revoke(patient(t)))
		if err := alice.asksWithSharedKey(t, w); !errors.Is(err, client.ErrDenied) {
			t.Errorf("the removed phone: got %v, want Denied", err)
		}
		u, _ = alice.userOf(t, bob)
		_, err = alice.Steward().SetCanInvite(patient(t), u, true)
		must(t, "an order of the remaining device", err)

		quit(t, alice, bob)
		w.Restore(t, backup, w.NodeHost(0))
		if err := enroll(t, w, captured); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("a replay after the restore: got %v, want Invalid", err)
		}
		alice.reopen(t)
		time.Sleep(2 * time.Minute)
		if err := alice.asksWithSharedKey(t, w); !errors.Is(err, client.ErrDenied) {
			t.Errorf("the removed phone after the restore: got %v, want Denied", err)
		}
		u, known := alice.userOf(t, bob)
		if _, err := alice.Steward().Revoke(patient(t), u); err != nil || !known || !u.CanInvite {
			t.Errorf("after the restore: got %+v, %v; want Bob as in the backup, and an order", u, err)
		}
		if r, err := w.Roster(t.Context()); err != nil || len(r.Orders) != 2 {
			t.Errorf("got %+v, %v; want the backup's order and the new one", r, err)
		}
	})
}

func TestStewardListsTwoThousandUsersOnASlowLine(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice := invited(t, w, "alice")
		appoint(t, w, "alice", true)
		link, change, err := admission.NewLink(rand.Reader, w.ClusterFile().Link(), "flyer", 2000, unixms.Of(time.Now().Add(time.Hour)))
		must(t, "make link", err)
		must(t, "invite", w.ChangeRoster(patient(t), change))
		swarmtest.Crowd(t, link.Text(), 2000, w.Net.Host("crowd").DialContext)
		w.Net.Shape(memnet.Quality{Delay: 300 * time.Millisecond, Rate: memnet.Mbit / 16}, "alice")
		users, err := alice.Steward().Users(patient(t))
		must(t, "list users", err)
		labels := map[string]ident.AccountID{}
		for _, u := range users {
			labels[u.Label] = u.Account
		}
		if len(labels) != 2001 || labels["alice"] != alice.id() {
			t.Errorf("got %d labels, want 2,001 with Alice's", len(labels))
		}
	})
}

func TestDeviceThatWasRemovedInAnOpenClusterIsNoStewardWhenItCloses(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice := invited(t, w, "alice")
		appoint(t, w, "alice", true)
		phone := alice.join(t, w, "phone")
		must(t, "open", w.SetLimit(patient(t), "invite-only", 0))
		time.Sleep(20 * time.Minute)
		phone.stop()
		must(t, "remove", alice.Device(phone.device).Revoke(patient(t)))
		quit(t, alice)
		must(t, "close", w.SetLimit(patient(t), "invite-only", 1))
		time.Sleep(time.Minute)
		if err := alice.asksWithSharedKey(t, w); !errors.Is(err, client.ErrDenied) {
			t.Errorf("the removed phone: got %v, want Denied", err)
		}
	})
}
