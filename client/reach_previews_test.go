package client_test

import (
	"crypto/ecdh"
	"crypto/rand"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node/webpush/pushtest"
	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func (d *device) showPreviews(t *testing.T) {
	key, err := ecdh.P256().GenerateKey(rand.Reader)
	must(t, err)
	must(t, d.WaitOnline(patient(t)))
	must(t, d.WebPush().Subscribe(t.Context(), client.WebPushSubscription{Endpoint: "https://push.example/1",
		P256DH: key.PublicKey().Bytes(), Auth: make([]byte, 16), Origin: "https://chat.example"}))
	must(t, d.WebPush().SetPreviews(t.Context(), true))
	must(t, d.Flush(patient(t)))
}

// previewKeys returns the keys that a device gives its browser today.
func previewKeys(t *testing.T, c *client.Client) (keys [][]byte) {
	legend, err := c.WebPush().Legend(t.Context())
	must(t, err)
	for _, m := range legend.Mailboxes {
		card, err := c.WebPush().Card(t.Context(), m)
		must(t, err)
		for _, days := range card.Keys {
			for _, key := range days {
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// The phone is last used on the day of the copy, so nothing replaces its keys. The group has no active admin.
func TestReachOfPreviewKeys(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		const copiedOn, length = 3, 22
		m.Directory().Nodes[0].ClientAddrs = []string{"https://chat.example"}
		admin, _ := create(t, m, "Admin")
		alice, _ := create(t, m, "Alice")
		bob, laptop := twoDevices(t, m, "Bob")
		befriend(t, alice, bob)
		befriend(t, admin, alice)
		befriend(t, admin, bob)
		group := admin.group(t, "abandoned").ID
		admin.add(t, group, alice, bob)
		time.Sleep(time.Minute)
		admin.stop()
		bob.showPreviews(t)
		alice.stop()
		var last atomic.Pointer[pushtest.Mark]
		alice = alice.reopenTapped(t, func(r *envelope.Request) error {
			if put, ok := r.Ops[0].(envelope.Store); ok && put.Wake != nil {
				last.Store(&pushtest.Mark{Tag: put.Wake[:pushwire.SenderTagSize], Note: put.Note})
			}
			return nil
		})
		notes := map[ident.Peer][]*pushtest.Mark{}
		var browser, profile [][]byte
		copied := bob.cfg
		for day := range length {
			useTomorrow(t, &laptop, &alice)
			for _, to := range []ident.Peer{bob.id(), group} {
				_, err := alice.Wait(patient(t), alice.send(t, to, "today").ID, client.StateStored)
				must(t, err)
				notes[to] = append(notes[to], last.Load())
			}
			if day <= copiedOn {
				bob.stop()
				bob = bob.reopen(t)
				must(t, bob.SyncToHeads(patient(t)))
				must(t, bob.Flush(patient(t)))
				browser = previewKeys(t, bob.Client)
				bob.stop()
			}
			if day == copiedOn {
				copied.Dir = t.TempDir()
				must(t, os.CopyFS(copied.Dir, os.DirFS(bob.cfg.Dir)))
			}
			if day >= copiedOn {
				c, err := client.Open(copied)
				must(t, err)
				profile = append(profile, previewKeys(t, c)...)
				must(t, c.Close())
			}
		}
		reach := func(keys [][]byte, to ident.Peer) (back, forward int) {
			for day, note := range notes[to] {
				if slices.ContainsFunc(keys, func(key []byte) bool { _, ok := note.Open(key); return ok }) {
					back, forward = max(back, copiedOn-day), max(forward, day-copiedOn)
				}
			}
			return back, forward
		}
		back, forward := reach(browser, bob.id())
		checkReach(t, "direct previews, from the browser's storage alone", inDays(back), inDays(forward))
		back, forward = reach(browser, group)
		checkReach(t, "a group's previews, from the browser's storage alone", inDays(back), inDays(forward))
		back, forward = reach(profile, bob.id())
		sinceFirstUse := copiedOn + forward
		checkReach(t, "direct previews, from the profile", inDays(back), inDays(sinceFirstUse)+" from the contact's next message")
	})
}
