package stories

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// club plays a story in a cluster of one node that requires invitations.
func club(t *testing.T, story func(t *testing.T, w *swarmtest.World)) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true}, story)
}

func invite(t *testing.T, w *swarmtest.World, label string) string {
	t.Helper()
	link, err := w.Invite(patient(t), label)
	must(t, "invite "+label, err)
	return link
}

// accept creates an account with nothing but a link.
func accept(t *testing.T, w *swarmtest.World, name, link string) (*device, error) {
	cfg := config(t, w, name)
	cfg.Cluster, cfg.Invitation = nil, link
	c, words, err := client.Create(patient(t), cfg, name)
	if err != nil {
		return nil, err
	}
	d := &device{Client: c, cfg: cfg, words: words}
	d.run(t)
	return d, nil
}

func invited(t *testing.T, w *swarmtest.World, name string) *device {
	t.Helper()
	d, err := accept(t, w, name, invite(t, w, name))
	must(t, "create "+name, err)
	return d
}

func wantRefusal(t *testing.T, what string, err error, why string) {
	t.Helper()
	if !errors.Is(err, client.ErrNotAdmitted) || !strings.Contains(err.Error(), why) {
		t.Errorf("%s: got %v, want ErrNotAdmitted with %q", what, err, why)
	}
}

func wantNoStrangers(t *testing.T, w *swarmtest.World) {
	t.Helper()
	_, _, err := client.Create(patient(t), config(t, w, "stranger"), "stranger")
	wantRefusal(t, "a stranger", err, "by invitation only")
}

func TestStrangerIsToldOfInvitationsBeforeTheFirstExists(t *testing.T) {
	testenv.Slow(t)
	for _, nodes := range []int{1, 5} {
		t.Run(strconv.Itoa(nodes), func(t *testing.T) {
			swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: nodes, InviteOnly: true}, wantNoStrangers)
		})
	}
}

func revoke(t *testing.T, w *swarmtest.World, label, reason string) {
	t.Helper()
	r, err := w.Roster(t.Context())
	must(t, "roster", err)
	u := r.Users[slices.IndexFunc(r.Users, func(u admission.User) bool { return u.Label == label })]
	must(t, "revoke", w.ChangeRoster(patient(t),
		admission.Change{Verb: admission.Revoke, Subject: u.Key, Time: u.JoinedAt, Text: reason}))
}

// isPutOut wants d to learn within a minute that its access was revoked.
func (d *device) isPutOut(t *testing.T, reason string) {
	t.Helper()
	began := time.Now()
	e := d.next(t, "the refusal", func(e client.Event) bool {
		return errors.Is(e.Cause,
			client.ErrNotAdmitted)
	})
	wantRefusal(t, d.cfg.Label, e.Cause, reason)
	if took := time.Since(began); took > time.Minute {
		t.Errorf("%s was put out after %v of fake time, want at most a minute", d.cfg.Label, took)
	}
}

func talk(t *testing.T, from, to *device, text string) {
	t.Helper()
	from.writes(t, to.id(), text)
	to.gets(t, text)
}

func TestOnlyAValidInvitationAdmits(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		wantNoStrangers(t, w)
		link, withdrawn, late := invite(t, w, "alice"), invite(t, w, "x"), invite(t, w, "y")
		alice, err := accept(t, w, "alice", " <"+link[:60]+"\n> "+link[60:]+">.\n")
		must(t, "create alice", err)
		bob := invited(t, w, "bob")
		talk(t, alice, bob, "hello")
		if got := alice.Net().Caveats; len(got) != 2 {
			t.Errorf("got caveats %q, want one about copies and one about anonymity", got)
		}

		alice.stop()
		bob.stop()

		_, err = accept(t, w, "mallory", link)
		wantRefusal(t, "a used invitation", err, "already used")
		parsed, err := admission.ParseLink(withdrawn)
		must(t, "parse", err)
		must(t, "withdraw", w.ChangeRoster(patient(t),
			admission.Change{Verb: admission.Withdraw, Subject: parsed.Secret.Signing().Public()}))
		_, err = accept(t, w, "mallory", withdrawn)
		wantRefusal(t, "a revoked invitation", err, "revoked")
		if _, err = accept(t, w, "mallory", late[:len(late)-9]); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("a truncated invitation: got %v, want Invalid", err)
		}
		parsed.Cluster.ID[0]++
		cfg := config(t, w, "mallory")
		cfg.Invitation = parsed.Text()
		_, _, err = client.Create(patient(t), cfg, "mallory")
		wantRefusal(t, "a foreign invitation", err, "another cluster")

		// An account that is discarded, because its phrase was not confirmed, gives the invitation back.
		cfg.Invitation = late
		c, _, err := client.Create(patient(t), cfg, "carol")
		must(t, "create carol", err)
		must(t, "discard", c.Discard())
		w.Off(t, 25*time.Hour)
		_, err = accept(t, w, "mallory", late)
		wantRefusal(t, "an expired invitation", err, "expired")
		if r, err := w.Roster(t.Context()); err != nil || r.Admitted() != 2 {
			t.Errorf("got roster %+v, %v; want alice and bob", r, err)
		}
	})
}

func TestDevicesNeedNoInvitationAndARevocationHitsThemAll(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := invited(t, w, "alice"), invited(t, w, "bob")
		laptop := alice.join(t, w, "laptop")
		tablet := alice.link(t, w, "tablet")
		bob.writes(t, alice.id(), "to all three")
		for _, d := range []*device{alice, laptop, tablet} {
			d.gets(t, "to all three")
		}
		revoke(t, w, "alice", "left the club")
		for _, d := range []*device{alice, laptop, tablet} {
			d.isPutOut(t, "left the club")
		}
		sent := laptop.writes(t, bob.id(), "queued")
		_, err := laptop.Wait(patient(t), sent.ID, client.StateStored)
		wantRefusal(t, "send", err, "left the club")
		_, _, err = client.Restore(patient(t), config(t, w, "new"), alice.words,
			client.RestoreOptions{NoWait: true})
		wantRefusal(t, "restore", err, "left the club")

		must(t, "accept", alice.AcceptInvitation(patient(t), invite(t, w, "alice again")))
		bob.gets(t, "queued")
		bob.stop()
		c, _, err := client.Restore(patient(t), config(t, w, "new"), bob.words,
			client.RestoreOptions{NoWait: true})
		must(t, "recover by phrase", err)
		must(t, "close", c.Close())
	})
}

func TestUsersInvitationMakesContacts(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice := invited(t, w, "alice")
		if _, err := alice.Invite(patient(t), client.InviteOptions{}); !errors.Is(err, client.ErrDenied) {
			t.Fatalf("got %v, want Denied until the operator lets users invite", err)
		}
		must(t, "allow", w.SetLimit(patient(t), "user-invites", 1))
		laptop := alice.join(t, w, "laptop")
		i, err := laptop.Invite(patient(t), client.InviteOptions{Label: "carol"})
		must(t, "invite", err)
		if _, err := alice.Invite(patient(t), client.InviteOptions{}); !errors.Is(err, client.ErrLimited) {
			t.Errorf("a second invitation: got %v, want Limited", err)
		}
		laptop.stop()
		carol, err := accept(t, w, "carol", i.Link)
		must(t, "create carol", err)
		time.Sleep(20 * time.Second)
		for d, want := range map[*device]string{alice: "carol", carol: "alice"} {
			if got, err := d.Contacts(t.Context()); err != nil || len(got) != 1 || got[0].Name != want ||
				!got[0].Approved {
				t.Errorf("%s has contacts %+v, %v; want %s", d.cfg.Label, got, err, want)
			}
		}

		// The roster has nothing by which a node could find an account or its mailbox.
		r, err := w.Roster(t.Context())
		must(t, "roster", err)
		for _, d := range []*device{alice, carol} {
			id := d.id()
			mailbox, err := account.MailboxOf(id, w.ClusterFile().ID)
			must(t, "mailbox", err)
			if b := r.Encode(); bytes.Contains(b, id[1:9]) || bytes.Contains(b, mailbox[:8]) {
				t.Errorf("the roster names the account or the mailbox of %s", d.cfg.Label)
			}
		}
		w.Stop(t, 0)
		must(t, "search the mailboxes", filepath.WalkDir(filepath.Join(w.Dir(), "node-1/data/swarms"),
			func(path string, e fs.DirEntry, err error) error {
				if err != nil || e.IsDir() {
					return err
				}
				b, err := os.ReadFile(path)
				if slices.ContainsFunc(r.Users, func(u admission.User) bool {
					return bytes.Contains(b,
						u.Key[:8])
				}) {
					t.Errorf("%s has an admission key", path)
				}
				return err
			}))
	})
}

func TestSwitchingAdmissionLocksOutNoPresentUser(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 4, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		bob.stop()
		must(t, "no grace", w.SetLimit(patient(t), "grace-days", 0))
		must(t, "close", w.SetLimit(patient(t), "invite-only", 1))
		wantNoStrangers(t, w)
		bob.reopen(t)
		talk(t, alice, bob, "closed")

		carol := invited(t, w, "carol")
		talk(t, carol, alice, "invited")
		revoke(t, w, "carol", "spam")
		carol.isPutOut(t, "spam")
		carol.stop()

		must(t, "open", w.SetLimit(patient(t), "invite-only", 0))
		talk(t, create(t, w, "dave"), bob, "open")
	})
}

// The account stands for one that was last used with a release that had no admission keys.
func TestUnlistedAccountRegistersOnlyInTheGracePeriod(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		must(t, "open", w.SetLimit(patient(t), "invite-only", 0))
		unlisted := func(name string) *device {
			d := create(t, w, name)
			d.stop()
			entropy, err := phrase.Decode(d.words)
			must(t, "decode", err)
			leave := admission.Change{Verb: admission.Leave, Cluster: w.ClusterFile().ID}
			must(t, "leave", enroll(t, w, leave.Sign(account.NewRoot(entropy).AdmissionKey(w.ClusterFile().ID))))
			return d
		}
		early, late, last := unlisted("early"), unlisted("late"), unlisted("last")
		for _, limit := range []struct {
			name  string
			value uint64
		}{{"grace-days", 1}, {"invite-only", 1}} {
			must(t, limit.name, w.SetLimit(patient(t), limit.name, limit.value))
		}
		wantNoStrangers(t, w)
		pullAll(t, early)
		w.Off(t, 25*time.Hour)
		pullAll(t, early)
		_, err := late.pull(t)
		wantRefusal(t, "after the grace period", err, "by invitation only")

		time.Sleep(time.Minute) // for the directory to elect a leader
		must(t, "reopen", w.SetLimit(patient(t), "grace-days", 2))
		pullAll(t, late)
		must(t, "end", w.SetLimit(patient(t), "grace-days", 0))
		_, err = last.pull(t)
		wantRefusal(t, "after the operator has ended the grace period", err, "by invitation only")
	})
}
