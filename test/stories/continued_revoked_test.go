package stories

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestRevokedAdminDeviceAttractsNobody(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		stolen := h.alice.link(t, h.w, "stolen")
		stolen.sees(t, h.group, "in", joined(3))
		quit(t, stolen)
		must(t, "revoke", h.alice.Device(stolen.device).Revoke(patient(t)))
		talk(t, h.alice, h.bob, "with the new certificate") // Carol sees only the new keys in the group
		h.lose(h.alice, h.bob, h.carol)
		h.move(stolen, h.bob, h.carol)
		stolen.writes(t, h.group, "forged")
		h.bob.writes(t, h.group, "secret")
		time.Sleep(5 * time.Minute)
		h.move(h.alice)
		h.together(3, 1, []string{"secret"}, h.alice, h.bob, h.carol)
		if h.count(stolen, "secret")+h.count(h.bob, "forged")+h.count(h.carol, "forged")+h.count(h.alice, "forged") > 0 {
			t.Error("the revoked device takes part")
		}
	})
}

// absentDevice links a device to Alice's account, and stops it.
func (h *household) absentDevice(name string) *device {
	d := h.alice.link(h.t, h.w, name)
	d.sees(h.t, h.group, "in", joined(3))
	quit(h.t, d)
	return d
}

func (d *device) contactOf(t *testing.T, other *device) client.Contact {
	t.Helper()
	c, err := d.Contact(other.id()).Get(t.Context())
	must(t, "get contact", err)
	return c
}

// has reports whether d shows a text in any conversation.
func (d *device) has(t *testing.T, text string) bool {
	t.Helper()
	return slices.Contains(d.texts(t, ""), text)
}

// typesPhrase answers a device's request for the phrase.
func (d *device) typesPhrase(t *testing.T) {
	t.Helper()
	if !d.Account().KeysLost {
		t.Errorf("%s does not ask for the phrase: %v", d.cfg.Label, d.SyncToHeads(patient(t)))
	}
	d.cfg.Cluster, d.cfg.Invitation = d.ClusterFile(), ""
	d.stop()
	var err error
	d.Client, _, err = client.Restore(patient(t), d.cfg, d.words, client.RestoreOptions{NoWait: true})
	must(t, "restore by phrase", err)
	d.run(t)
	time.Sleep(2 * time.Minute)
}

func TestRemovedDeviceArrivesFirst(t *testing.T) {
	testenv.Extended(t)
	for _, how := range []string{"revoked", "lost", "recovered", "long ago", "rotates", "links", "revokes the owner"} {
		t.Run(how, func(t *testing.T) {
			testenv.LongExcept(t, "rotates")
			inHousehold(t, "", func(t *testing.T, h *household) {
				h.alice.claims(t, "alice")
				stolen := h.absentDevice("stolen")
				h.exclude(stolen, how)
				h.move(stolen)
				stolen.writes(t, stolen.id(), "forged")
				forked := h.fork(stolen, how)
				h.move(h.bob, h.carol)
				must(t, "rename", second(stolen.AddContact(patient(t), h.bob.id(), "forged")))
				stolen.writes(t, h.bob.id(), "forged")
				stolen.writes(t, h.group, "forged")
				h.bob.writes(t, stolen.id(), "private")
				h.bob.writes(t, h.group, "secret")
				time.Sleep(2 * time.Minute)
				h.move(h.alice)
				if forked {
					h.alice.typesPhrase(t)
				}
				time.Sleep(10 * time.Minute)
				if stolen.has(t, "private") || stolen.has(t, "secret") {
					t.Error("the removed device has read a message")
				}
				for _, d := range []*device{h.alice, h.bob, h.carol} {
					if d.has(t, "forged") {
						t.Errorf("%s shows the removed device's message", d.cfg.Label)
					}
				}
				if !h.alice.has(t, "private") {
					t.Error("the owner lacks her mail")
				}
				talk(t, h.alice, h.bob, "back")
				h.together(3, 1, []string{"secret"}, h.alice, h.bob, h.carol)
				h.carol.finds(t, "alice", h.alice)
				for _, d := range []*device{h.alice, h.alice.recoversOn(t, h.w, "later")} {
					if d.contactOf(t, h.bob).Nick == "forged" {
						t.Errorf("%s has the removed device's change", d.cfg.Label)
					}
				}
			})
		})
	}
}

// exclude removes a device of Alice, and then loses the cluster. Bob knows of a fresh revocation only from her mail.
func (h *household) exclude(stolen *device, how string) {
	t := h.t
	talk(t, h.bob, h.alice, "has read the log")
	quit(t, h.bob)
	switch how {
	case "lost":
		must(t, "expel", h.alice.Device(stolen.device).Expel(patient(t), h.alice.words))
	case "recovered":
		quit(t, h.alice)
		h.alice = h.alice.recoversOn(t, h.w, "new-phone")
		time.Sleep(5 * time.Minute)
	default:
		must(t, "revoke", h.alice.Device(stolen.device).Revoke(patient(t)))
	}
	h.bob.reopen(t)
	time.Sleep(time.Minute)
	talk(t, h.alice, h.bob, "with the new certificate")
	if how == "long ago" {
		h.age(h.alice, h.bob, h.carol)
	} else {
		h.w.Crash(t, 0) // before his receipt makes him read the log
	}
	h.lose(h.alice, h.bob, h.carol)
}

// fork lets a removed device start a generation, and reports whether the story has it do so.
func (h *household) fork(stolen *device, how string) bool {
	switch t := h.t; how {
	case "rotates":
		must(t, "rotate", second(stolen.Device(stolen.device).Rename(patient(t), "mine")))
	case "links":
		stolen.join(t, h.w, "accomplice")
	case "revokes the owner":
		must(t, "revoke", stolen.Device(h.alice.device).Revoke(patient(t)))
	default:
		return false
	}
	return true
}

func TestDeviceThatMissedARevocationLosesNothing(t *testing.T) {
	testenv.Extended(t)
	for _, how := range []string{"online", "offline"} {
		t.Run(how, func(t *testing.T) {
			inHousehold(t, "", func(t *testing.T, h *household) {
				stolen := h.absentDevice("stolen")
				laptop := h.absentDevice("laptop")
				h.exclude(stolen, "revoked")
				h.move(laptop, h.bob, h.carol)
				must(t, "rename", second(laptop.AddContact(patient(t), h.bob.id(), "Bobby")))
				laptop.writes(t, h.bob.id(), "direct")
				laptop.writes(t, laptop.id(), "note")
				laptop.writes(t, h.group, "to all")
				time.Sleep(2 * time.Minute)
				if how == "offline" {
					laptop.stop()
				}
				h.move(h.alice)
				if how == "offline" {
					laptop.reopen(t)
				}
				time.Sleep(15 * time.Minute)
				must(t, "sync", h.alice.SyncToHeads(patient(t)))
				if got := h.alice.contactOf(t, h.bob).Nick; got != "Bobby" {
					t.Errorf("got the nickname %q, want Bobby", got)
				}
				if !h.alice.has(t, "direct") || !h.alice.has(t, "note") || !h.bob.has(t, "direct") {
					t.Errorf("got %q and %q, want the laptop's messages", h.alice.texts(t, ""), h.bob.texts(t, ""))
				}
				laptop.writes(t, h.group, "after")
				h.together(3, 1, []string{"to all", "after"}, h.alice, h.bob, h.carol, laptop)
			})
		})
	}
}

func TestOutdatedDeviceWaitsForTheNewerOne(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		laptop := h.absentDevice("laptop")
		must(t, "rotate", second(h.alice.Device(h.alice.device).Rename(patient(t), "phone")))
		h.lose(h.alice, h.bob, h.carol)
		h.move(laptop)
		laptop.stop()
		for range 2 {
			h.w.Off(t, 19*24*time.Hour)
			h.visit(laptop)
		}
		h.move(h.alice, h.bob)
		laptop.reopen(t)
		talk(t, h.bob, h.alice, "after")
		laptop.gets(t, "after")
	})
}

func TestRevokedDeviceCannotTurnTheBackupOff(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		must(t, "turn on", h.alice.Backup().TurnOn(patient(t)))
		stolen := h.absentDevice("stolen")
		h.exclude(stolen, "revoked")
		h.move(stolen)
		must(t, "turn off", stolen.Backup().TurnOff(patient(t)))
		h.move(h.alice)
		h.alice.stop()
		recovered := h.alice.recoversOn(t, h.w, "new-phone")
		time.Sleep(2 * time.Minute)
		if !recovered.has(t, "hi there") {
			t.Error("the recovery finds no history")
		}
	})
}

func TestOutdatedDeviceLeavesTheSuccessorOfARevokedOne(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		laptop := h.absentDevice("laptop")
		stolen := h.absentDevice("stolen")
		h.exclude(stolen, "revoked")
		h.move(stolen, h.bob, h.carol)
		h.move(laptop)
		h.bob.writes(t, h.group, "secret")
		h.move(h.alice)
		time.Sleep(5 * time.Minute)
		h.together(3, 1, []string{"secret"}, h.alice, h.bob, h.carol, laptop)
		if stolen.has(t, "secret") {
			t.Error("the revoked device has read the message")
		}
	})
}
