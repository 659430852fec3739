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
	"github.com/starling-swarm/starling/internal/swarmtest"
	"github.com/starling-swarm/starling/internal/webpush/pushtest"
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
