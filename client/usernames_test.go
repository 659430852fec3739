package client_test

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestRemovedDeviceCannotMoveAName(t *testing.T) {
	testenv.Extended(t)
	onNodes(t, func(t *testing.T, w *swarmtest.World) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		first, words := create(t, w, "alice")
		thief, _ := create(t, w, "thief")
		must(first.Username("mary").Claim(patient(t), nil))
		secured := func(how string, holder, removed *device) {
			t.Helper()
			must(holder.SyncToHeads(patient(t)))
			keys := removed.NameKeys("mary")
			if len(keys) == 0 || thief.DeleteName(patient(t), "mary", keys) {
				t.Fatalf("%s: one of the removed device's %d keys still works", how, len(keys))
			}
			got, err := thief.Username("mary").Lookup(patient(t))
			if err != nil || got.Account != holder.id() || holder.Account().Username != "mary" {
				t.Fatalf("%s: lookup gives %v, %v; the holder has %q", how, got, err,
					holder.Account().Username)
			}
		}

		first.kill(t)
		cfg := config(t, w, "recovered")
		c, _, err := client.Restore(patient(t), cfg, words, client.RestoreOptions{NoWait: true})
		must(err)
		recovered := run(t, c, cfg)
		secured("recovery", recovered, first.reopen(t))

		linked := linkByInvite(t, w, recovered, "linked")
		must(linked.SyncToHeads(patient(t)))
		must(recovered.Device(linked.Account().Device).Revoke(patient(t)))
		secured("revocation", recovered, linked)

		if !thief.DeleteName(patient(t), "mary", recovered.NameKeys("mary")) {
			t.Fatal("the holder's keys do not work either, so the test proves nothing")
		}
		time.Sleep(time.Second) // until the followers have applied it
		must(recovered.CheckUsernames(patient(t)))
		secured("new claim", recovered, linked)
	})
}
