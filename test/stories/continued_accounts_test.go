package stories

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// age lets 60 days pass, in which the running devices are used now and then.
func (h *household) age(all ...*device) {
	quit(h.t, all...)
	for range 4 {
		h.w.Off(h.t, 15*24*time.Hour)
		h.visit(all...)
	}
	for _, d := range all {
		d.reopen(h.t)
	}
}

func TestOldAccountsKeepEverything(t *testing.T) {
	testenv.Long(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		alice, bob, file := h.alice, h.bob, noise(1, 300_000)
		laptop := alice.link(t, h.w, "laptop")
		alice.claims(t, "alice")
		bob.claims(t, "bobby")
		safety, err := bob.Contact(alice.id()).Safety(patient(t))
		must(t, "get the safety number", err)
		must(t, "verify", second(alice.Contact(bob.id()).Verify(patient(t), safety.Number)))
		must(t, "turn the backup on", alice.Backup().TurnOn(patient(t)))
		bob.sends(t, alice.id(), "old.bin", file)
		old := alice.gets(t, "old.bin")
		alice.savesOf(t, old, "old.bin", file)
		quit(t, h.carol)
		h.age(alice, bob, laptop)
		quit(t, bob)
		alice.stored(t, alice.writes(t, bob.id(), "lost"))
		alice.stored(t, alice.sends(t, bob.id(), "unfetched.bin", file))
		time.Sleep(time.Minute)
		h.w.Crash(t, 0)
		alice.writes(t, bob.id(), "queued")
		h.lose(alice, laptop)

		link := invite(t, h.w, "one use")
		for _, d := range []*device{alice, laptop} {
			d.reopen(t)
			must(t, "accept the new link", d.AcceptNewLink(patient(t), link))
			must(t, "accept the invitation", d.AcceptInvitation(patient(t), link))
		}
		time.Sleep(5 * time.Minute)
		late := time.Duration(alice.KeepDays()-1) * 24 * time.Hour
		alice.stop()
		laptop.stop()
		h.w.Off(t, late)
		h.move(bob)
		bob.writes(t, alice.id(), "late")
		quit(t, bob)
		h.visit(alice)
		h.w.Off(t, 3*24*time.Hour)
		bob.reopen(t)
		bob.saves(t, "unfetched.bin", file)
		alice.reopen(t)
		laptop.reopen(t)
		time.Sleep(5 * time.Minute)
		bob.finds(t, "alice", alice)
		alice.finds(t, "bobby", bob)
		for _, d := range []*device{alice, laptop} {
			if c := d.contactOf(t, bob); !c.Verified || !c.Approved || len(c.Events) > 0 {
				t.Errorf("%s: got %+v, want a verified contact without events", d.cfg.Label, c)
			}
		}
		wantAll := func(d *device) {
			for _, text := range []string{"hi", "old.bin", "lost", "queued", "late"} {
				if !d.has(t, text) {
					t.Errorf("%s lacks %q", d.cfg.Label, text)
				}
			}
		}
		for _, d := range []*device{alice, laptop, bob} {
			wantAll(d)
			d.stop()
		}
		recovered := alice.recoversOn(t, h.w, "new-phone")
		time.Sleep(5 * time.Minute)
		wantAll(recovered)
		recovered.savesOf(t, old, "old.bin", file)
	})
}

func TestNotificationsOutliveTheCluster(t *testing.T) {
	testenv.Extended(t)
	pushStory(t, node.EmbeddedConfig{Nodes: 1}, func(t *testing.T, w *pushWorld) {
		h := &household{t: t, w: w.World, alice: create(t, w.World, "alice"), bob: create(t, w.World, "bob")}
		w.Honest = false
		befriend(t, h.alice, h.bob)
		p := w.subscribe(t, h.alice, "fcm.googleapis.com")
		h.lose(h.alice, h.bob)
		w.serveWeb(t, 0, true)
		h.move(h.alice, h.bob)
		p.close()
		h.bob.tells(t, h.alice.id())
		p.notified(t, "on the new cluster", "message")
	})
}

func TestContinuedClusterRestartsAndGrows(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 5}, func(t *testing.T, w *swarmtest.World) {
		h := &household{t: t, w: w, alice: create(t, w, "alice"), bob: create(t, w, "bob")}
		w.Honest = false
		befriend(t, h.alice, h.bob)
		h.group = h.alice.founds(t, h.bob)
		h.lose(h.alice, h.bob)
		h.move(h.alice)
		h.alice.writes(t, h.group, "on one node")
		w.Off(t, time.Minute)
		grow(t, w, 3, pause)
		h.move(h.bob)
		h.together(2, 1, []string{"on one node"}, h.alice, h.bob)
		w.Crash(t, 0)
		talk(t, h.bob, h.alice, "without the first node")
	})
}
