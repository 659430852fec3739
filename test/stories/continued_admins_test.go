package stories

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// The web app urges this as soon as its user has accepted the link.
func TestAdminReplacesHerDeviceBeforeOthersMove(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		h.lose(h.alice, h.bob, h.carol)
		h.move(h.alice)
		moved := h.alice.link(t, h.w, "moved")
		time.Sleep(10 * time.Second)
		h.alice.stop()
		must(t, "revoke", moved.Device(h.alice.device).Revoke(patient(t)))
		moved.writes(t, h.group, "early")
		h.move(h.bob, h.carol)
		h.bob.writes(t, h.group, "after")
		time.Sleep(10 * time.Minute)
		h.together(3, 1, []string{"before", "early", "after"}, moved, h.bob, h.carol)
	})
}

func TestLateAdminInvitesOnlyThoseWhomTheFounderMissed(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		h.promote(h.bob)
		quit(t, h.bob)
		dave := invited(t, h.w, "dave")
		befriend(t, h.alice, dave)
		must(t, "add", h.alice.Group(h.group).Add(patient(t), 0, dave.id()))
		h.alice.sees(t, h.group, "dave is in", joined(4))
		h.lose(h.alice, h.carol, dave)
		h.move(h.bob)
		must(t, "continue", h.bob.Group(h.group).TakeOver(patient(t)))
		must(t, "remove", h.bob.Group(h.group).Remove(patient(t), h.carol.id()))
		h.move(h.alice)
		h.move(h.carol, dave)
		h.bob.writes(t, h.group, "secret")
		h.together(3, 2, []string{"secret"}, h.alice, h.bob, dave)
		if h.carol.has(t, "secret") {
			t.Error("the removed member has read the message")
		}
	})
}

func TestPendingBanOutlivesTheCluster(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, client.GroupPublic, func(t *testing.T, h *household) {
		h.w.Crash(t, 0)
		if h.alice.Group(h.group).Ban(patient(t), h.carol.id()) == nil {
			t.Fatal("a ban succeeds without a cluster")
		}
		h.lose(h.alice, h.bob, h.carol)
		h.move(h.alice, h.bob)
		h.bob.sees(t, h.group, "the ban", func(g client.Group) bool { return slices.Contains(g.Banned, h.carol.id()) })
	})
}

func TestPendingBanOutlivesTheClusterAndTheDevice(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, client.GroupPublic, func(t *testing.T, h *household) {
		h.promote(h.bob) // with two admins there is no census
		h.w.Crash(t, 0)
		if h.alice.Group(h.group).Ban(patient(t), h.carol.id()) == nil {
			t.Fatal("a ban succeeds without a cluster")
		}
		h.lose(h.alice, h.bob, h.carol)
		h.move(h.alice)
		moved := h.alice.link(t, h.w, "moved")
		h.alice.stop()
		h.move(h.bob, h.carol)
		moved.writes(t, h.group, "secret")
		h.bob.sees(t, h.group, "the ban", func(g client.Group) bool { return slices.Contains(g.Banned, h.carol.id()) })
		h.together(2, 2, []string{"secret"}, moved, h.bob)
		if h.carol.has(t, "secret") {
			t.Error("the banned member has read the message")
		}
	})
}

func TestLateAdminFollowsAfterARestore(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		h.promote(h.carol)
		h.lose(h.alice, h.bob, h.carol)
		h.move(h.alice)
		backup, err := h.w.SaveBackup(patient(t))
		must(t, "save a backup", err)
		h.move(h.bob)
		quit(t, h.alice, h.bob)
		h.w.Restore(t, backup, "new-host")
		h.move(h.alice, h.bob)
		quit(t, h.alice)
		h.move(h.carol)
		h.alice.reopen(t)
		h.bob.writes(t, h.group, "after")
		time.Sleep(10 * time.Minute)
		h.together(3, 2, []string{"after"}, h.alice, h.bob, h.carol)
	})
}
