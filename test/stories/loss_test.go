package stories

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webpush/pushtest"
	"github.com/starling-swarm/starling/internal/testkit/habit"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// loseFiles deletes files of the only node's mailbox store, once its log cannot replace them, and accepts the loss.
func loseFiles(t *testing.T, w *swarmtest.World, names ...string) {
	t.Helper()
	for range 2 { // the snapshot after a restart deletes the beginning of the log
		must(t, "back up", second(w.SaveBackup(patient(t))))
		w.Off(t, time.Second)
	}
	a := &accident{w: w}
	a.restart(t, func() {
		mail := filepath.Join(filepath.Dir(nodeConfig(t, w, 0).IdentityFile), "data", "swarms", "1", "mail")
		for _, name := range names {
			must(t, "delete", os.RemoveAll(filepath.Join(mail, name)))
		}
	})
	if got := a.followRemedies(t); len(got) == 0 {
		t.Fatal("the node has lost nothing")
	}
}

// recoversOn restores d's account from its phrase alone.
func (d *device) recoversOn(t *testing.T, w *swarmtest.World, host string) *device {
	t.Helper()
	other := &device{cfg: config(t, w, host), words: d.words}
	var err error
	other.Client, _, err = client.Restore(patient(t), other.cfg, d.words, client.RestoreOptions{NoWait: true})
	must(t, "restore by phrase", err)
	other.run(t)
	return other
}

func TestRunningDevicesStoreAgainAfterEachLoss(t *testing.T) {
	testenv.Extended(t)
	pushStory(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, pw *pushWorld) {
		w := pw.World
		w.Honest = false
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		befriend(t, alice, bob)
		g, bobID := alice.founds(t, bob), bob.id()
		p := pw.subscribe(t, alice, pushtest.Apple)
		alice.writes(t, g, "read")
		bob.gets(t, "read")
		quit(t, bob)
		alice.stored(t, alice.writes(t, g, "waiting"))
		alice.stored(t, alice.sends(t, bobID, "photo", noise(1, photoSize)))
		must(t, "turn the backup on", alice.Backup().TurnOn(patient(t)))
		must(t, "back up", alice.Backup().Now(patient(t)))
		for range 2 {
			loseFiles(t, w, "segments")
			time.Sleep(3 * time.Minute)
			if got := alice.notices(t); !slices.ContainsFunc(got, func(s string) bool { return strings.Contains(s, "damaged disk") }) {
				t.Errorf("got notices %q, want one of the damage", got)
			}
		}
		aliceID := alice.id()
		p.close()

		bob.reopen(t)
		bob.saves(t, "photo", noise(1, photoSize))
		time.Sleep(time.Minute)
		bob.wantTexts(t, g, "Alice invited you", "You joined", "read", "waiting")
		bob.sees(t, g, "it has no warning", func(g client.Group) bool { return g.Warning == "" })
		create(t, w, "stranger").tells(t, aliceID)
		p.notified(t, "a stranger's message", "message")

		phone := alice.recoversOn(t, w, "phone")
		time.Sleep(time.Minute)
		phone.wantTexts(t, g, "You created the group “band”", "You invited bob", "You added bob", "read", "waiting")
	})
}

// doubleFaultStory runs a story in which lose destroys every envelope and its spare.
func doubleFaultStory(t *testing.T, story func(t *testing.T, w *swarmtest.World, lose func())) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false
		story(t, w, func() { loseFiles(t, w, "segments", "parity", "mailboxes.db") })
	})
}

func TestOnlyACurrentDeviceStoresLostCertificatesAgain(t *testing.T) {
	testenv.Extended(t)
	doubleFaultStory(t, func(t *testing.T, w *swarmtest.World, lose func()) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		alice.knows(t, bob)
		aliceID := alice.id()
		laptop, stolen := alice.join(t, w, "laptop"), alice.join(t, w, "stolen")
		alice.claims(t, "alice")
		quit(t, laptop, stolen)
		must(t, "revoke", alice.Device(stolen.device).Revoke(patient(t)))
		quit(t, alice)
		lose()

		stolen.reopen(t)
		laptop.reopen(t)
		stranger := create(t, w, "stranger")
		time.Sleep(time.Minute)
		bob.writes(t, aliceID, "from a contact")
		stranger.writes(t, aliceID, "from a stranger")
		time.Sleep(time.Minute)
		alice.reopen(t)
		time.Sleep(6 * time.Minute)
		for _, d := range []*device{alice, laptop} {
			d.wantTexts(t, bob.id(), "from a contact")
			d.wantTexts(t, stranger.id(), "from a stranger")
		}
		stolen.wantTexts(t, bob.id())
		stolen.wantTexts(t, stranger.id())
		stranger.finds(t, "alice", alice)
		if contacts, err := alice.recoversOn(t, w, "phone").Contacts(t.Context()); err != nil || len(contacts) != 1 {
			t.Errorf("the restored account has contacts %v, %v, want Bob", contacts, err)
		}
	})
}

func TestPhraseRecoversAnAccountWithoutCertificates(t *testing.T) {
	testenv.Long(t)
	doubleFaultStory(t, func(t *testing.T, w *swarmtest.World, lose func()) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		befriend(t, alice, bob)
		quit(t, alice)
		lose()
		_, _, err := client.Restore(patient(t), config(t, w, "phone"), alice.words, client.RestoreOptions{})
		if err == nil || !strings.Contains(err.Error(), "--no-wait") {
			t.Fatalf("restore with approval: got %v, want the advice to use --no-wait", err)
		}
		phone := alice.recoversOn(t, w, "phone")
		bob.writes(t, phone.id(), "welcome back")
		phone.gets(t, "welcome back")
	})
}

func TestMemberRefillsADamagedLog(t *testing.T) {
	testenv.Long(t)
	doubleFaultStory(t, func(t *testing.T, w *swarmtest.World, lose func()) {
		alice, bob, absent := create(t, w, "alice"), create(t, w, "bob"), create(t, w, "absent")
		bob.knows(t, alice)
		absent.knows(t, alice)
		g := alice.founds(t, bob)
		must(t, "add", alice.Group(g).Add(patient(t), 0, absent.id()))
		absent.sees(t, g, "in", joined(3))
		quit(t, absent)
		must(t, "rekey", alice.Group(g).Rekey(patient(t)))
		time.Sleep(time.Minute)
		quit(t, alice)
		lose()
		absent.reopen(t)
		time.Sleep(8 * time.Minute)
		bob.writes(t, g, "after the damage")
		absent.gets(t, "after the damage")

		alice.reopen(t)
		dave := create(t, w, "dave")
		dave.knows(t, alice)
		must(t, "add", alice.Group(g).Add(patient(t), 0, dave.id()))
		dave.sees(t, g, "in", joined(4))
	})
}

func TestOneCommandRefillsADamagedLog(t *testing.T) {
	testenv.Long(t)
	doubleFaultStory(t, func(t *testing.T, w *swarmtest.World, lose func()) {
		alice, bob, absent := create(t, w, "alice"), create(t, w, "bob"), create(t, w, "absent")
		bob.knows(t, alice)
		absent.knows(t, alice)
		g := alice.founds(t, bob)
		must(t, "add", alice.Group(g).Add(patient(t), 0, absent.id()))
		absent.sees(t, g, "in", joined(3))
		quit(t, absent)
		must(t, "remove", alice.Group(g).Remove(patient(t), bob.id()))
		quit(t, alice, bob)
		lose()
		time.Sleep(8 * time.Minute)

		c, err := client.Open(alice.cfg)
		must(t, "open", err)
		must(t, "run a command", habit.Read.Run(t.Context(), c, nil))
		must(t, "close", c.Close())
		absent.reopen(t)
		absent.sees(t, g, "the removal", joined(2))
	})
}

func TestGroupWithALostLogKeepsItsMembersAndAdmitsNone(t *testing.T) {
	testenv.Long(t)
	doubleFaultStory(t, func(t *testing.T, w *swarmtest.World, lose func()) {
		alice, bob, removed := create(t, w, "alice"), create(t, w, "bob"), create(t, w, "removed")
		bob.knows(t, alice)
		removed.knows(t, alice)
		g := alice.founds(t, bob)
		must(t, "add", alice.Group(g).Add(patient(t), 0, removed.id()))
		removed.sees(t, g, "in", joined(3))
		quit(t, removed)
		must(t, "remove", alice.Group(g).Remove(patient(t), removed.id()))
		bob.sees(t, g, "two are left", joined(2))
		quit(t, alice, bob)
		w.Off(t, 46*24*time.Hour) // members keep no older commits
		alice.reopen(t)
		bob.reopen(t)
		time.Sleep(10 * time.Minute)
		lose()
		removed.reopen(t)
		time.Sleep(8 * time.Minute)
		const remedy = "create a new group"
		if got := alice.notices(t); !strings.Contains(strings.Join(got, "\n"), remedy) {
			t.Errorf("got notices %q, want one with %q", got, remedy)
		}
		alice.writes(t, g, "secret")
		bob.gets(t, "secret")

		dave := create(t, w, "dave")
		dave.knows(t, alice)
		must(t, "add", alice.Group(g).Add(patient(t), 0, dave.id()))
		dave.sees(t, g, "it is told", func(g client.Group) bool { return strings.Contains(g.Warning, remedy) })
		dave.writes(t, alice.founds(t, dave), "hello")
		alice.gets(t, "hello")
		if got := removed.texts(t, g.String()); slices.Contains(got, "secret") {
			t.Errorf("the removed member has %q", got)
		}
	})
}
