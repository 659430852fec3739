package stories

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A household has a group of which Alice is the admin.
type household struct {
	t                 *testing.T
	w                 *swarmtest.World
	alice, bob, carol *device
	group             ident.GroupID
}

func inHousehold(t *testing.T, form client.GroupForm, story func(t *testing.T, h *household)) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false
		h := &household{t: t, w: w, alice: invited(t, w, "alice"), bob: invited(t, w, "bob"), carol: invited(t, w, "carol")}
		befriend(t, h.alice, h.bob)
		befriend(t, h.alice, h.carol)
		g, err := h.alice.CreateGroup(patient(t), client.GroupInfo{Name: new("family")}, form)
		must(t, "create group", err)
		h.group = g.ID
		must(t, "add", h.alice.Group(g.ID).Add(patient(t), 0, h.bob.id(), h.carol.id()))
		h.alice.sees(t, g.ID, "all are in", joined(3))
		h.alice.writes(t, g.ID, "before")
		time.Sleep(time.Minute)
		story(t, h)
	})
}

func (h *household) promote(d *device) {
	must(h.t, "promote", h.alice.Group(h.group).SetRole(patient(h.t), d.id(), client.RoleAdmin))
	time.Sleep(time.Minute)
}

// lose stops the running devices, and replaces the cluster.
func (h *household) lose(running ...*device) {
	time.Sleep(time.Minute)
	for _, d := range running {
		d.stop()
	}
	h.w.Continue(h.t, "new-host", true)
}

// move starts stopped devices, which open an invitation at the same moment.
func (h *household) move(all ...*device) {
	h.t.Helper()
	for _, d := range all {
		d.reopen(h.t)
		link := invite(h.t, h.w, d.cfg.Label)
		must(h.t, "accept the new link", d.AcceptNewLink(patient(h.t), link))
		must(h.t, "accept the invitation", d.AcceptInvitation(patient(h.t), link))
	}
	time.Sleep(2 * time.Minute)
}

// visit runs each stopped device alone, as a command does.
func (h *household) visit(all ...*device) {
	h.t.Helper()
	for _, d := range all {
		d.reopen(h.t)
		must(h.t, "sync of "+d.cfg.Label, d.SyncToHeads(patient(h.t)))
		time.Sleep(30 * time.Second)
		d.stop()
	}
}

// together checks that the devices show one group with these texts, and with as many members and admins.
func (h *household) together(members, admins int, texts []string, all ...*device) {
	h.t.Helper()
	time.Sleep(2 * time.Minute)
	for _, d := range all {
		groups, err := d.Groups(h.t.Context())
		if err != nil || len(groups) != 1 {
			h.t.Fatalf("%s: got %+v, %v, want one group", d.cfg.Label, groups, err)
		}
		g := groups[0]
		leaders := slices.DeleteFunc(slices.Clone(g.Members), func(m client.GroupMember) bool { return m.Role != client.RoleAdmin })
		if g.ID != h.group || !joined(members)(g) || len(leaders) != admins || g.Stranded != nil || g.Warning != "" {
			h.t.Errorf("%s: got %+v, want %d members and %d admins", d.cfg.Label, g, members, admins)
		}
		for _, text := range texts {
			if n := h.count(d, text); n != 1 {
				h.t.Errorf("%s has %q %d times, want once", d.cfg.Label, text, n)
			}
		}
	}
}

func (h *household) count(d *device, text string) int {
	return len(slices.DeleteFunc(d.texts(h.t, h.group.String()), func(s string) bool { return s != text }))
}

func TestGroupOutlivesItsCluster(t *testing.T) {
	for _, form := range []client.GroupForm{client.GroupShared, client.GroupPublic} {
		t.Run(string(form), func(t *testing.T) {
			inHousehold(t, form, func(t *testing.T, h *household) {
				h.promote(h.bob)
				h.w.Crash(t, 0)
				h.carol.writes(t, h.group, "queued")
				h.lose(h.alice, h.bob, h.carol)
				h.move(h.carol)
				h.carol.sees(t, h.group, "stranded", func(g client.Group) bool { return g.Stranded != nil })
				h.move(h.alice, h.bob)
				h.bob.writes(t, h.group, "after")
				h.together(3, 2, []string{"before", "queued", "after"}, h.alice, h.bob, h.carol)
			})
		})
	}
}

func TestOldAccountsMoveOneAtATime(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		h.promote(h.carol)
		laptop := h.alice.link(t, h.w, "laptop")
		quit(t, h.alice, h.bob, h.carol, laptop)
		for range 4 {
			h.w.Off(t, 15*24*time.Hour)
			h.visit(h.alice, h.bob, h.carol)
		}
		h.lose()
		for _, d := range []*device{h.bob, laptop, h.alice} { // the laptop founds the successor with outdated keys
			h.move(d)
			d.writes(t, h.group, "from "+d.cfg.Label)
			time.Sleep(time.Minute)
			d.stop()
		}
		h.visit(h.bob, h.alice, h.bob, laptop, h.alice, h.bob)
		h.w.Off(t, 20*24*time.Hour)
		h.move(h.carol)
		h.carol.writes(t, h.group, "from carol")
		h.carol.stop()
		h.visit(h.alice, h.carol)
		for _, d := range []*device{h.alice, h.bob, h.carol, laptop} {
			d.reopen(t)
		}
		h.together(3, 2, []string{"from bob", "from laptop", "from alice", "from carol"}, h.alice, h.bob, laptop)
		h.together(3, 2, []string{"before", "from carol"}, h.carol)
	})
}

func TestRemovalsOutliveTheCluster(t *testing.T) {
	testenv.Extended(t)
	for _, how := range []string{"known", "missed by the founder", "pending"} {
		t.Run(how, func(t *testing.T) {
			inHousehold(t, "", func(t *testing.T, h *household) {
				h.promote(h.bob)
				quit(t, h.bob, h.carol)
				if how == "pending" {
					h.w.Crash(t, 0)
				}
				if err := h.alice.Group(h.group).Remove(patient(t), h.carol.id()); (err != nil) != (how == "pending") {
					t.Fatalf("remove: got %v", err)
				}
				if how == "known" {
					h.visit(h.bob)
				}
				h.lose(h.alice)
				h.alice.reopen(t)
				h.alice.writes(t, h.group, "secret")
				h.alice.stop()
				h.move(h.carol, h.bob)
				h.move(h.alice)
				h.together(2, 2, []string{"secret"}, h.alice, h.bob)
				if h.count(h.carol, "secret") > 0 {
					t.Error("the removed member has read the message")
				}
			})
		})
	}
}

func TestMemberContinuesAGroupAndOthersAreAsked(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		befriend(t, h.bob, h.carol)
		h.lose(h.alice, h.bob, h.carol)
		h.move(h.bob, h.carol)
		if err := h.bob.Group(h.group).TakeOver(patient(t)); !errors.Is(err, client.ErrDenied) {
			t.Fatalf("at once: got %v, want Denied", err)
		}
		h.carol.writes(t, h.group, "queued")
		h.bob.stop()
		h.carol.stop()
		h.w.Off(t, 15*24*time.Hour)
		h.bob.reopen(t)
		h.carol.reopen(t)
		must(t, "continue", h.bob.Group(h.group).TakeOver(patient(t)))
		h.move(h.alice)
		if h.count(h.bob, "queued") > 0 {
			t.Error("a member has moved without being asked")
		}
		for _, d := range []*device{h.carol, h.alice} {
			d.sees(t, h.group, "the offer", func(g client.Group) bool { return g.Stranded != nil && g.Stranded.OfferedBy == h.bob.id() })
			must(t, "accept", d.Group(h.group).Accept(patient(t)))
		}
		h.together(3, 2, []string{"before", "queued"}, h.alice, h.bob, h.carol)
	})
}

func TestMemberReplacesHisDeviceAndContinuesAGroup(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		befriend(t, h.bob, h.carol)
		h.lose(h.alice, h.bob, h.carol)
		h.move(h.bob, h.carol)
		moved := h.bob.link(t, h.w, "moved")
		moved.sees(t, h.group, "the members of the stranded group", func(g client.Group) bool { return joined(3)(g) && g.Stranded != nil })
		h.bob.stop()
		must(t, "revoke", moved.Device(h.bob.device).Revoke(patient(t)))
		moved.writes(t, h.group, "queued")
		time.Sleep(time.Minute)
		moved.stop()
		h.carol.stop()
		h.w.Off(t, 15*24*time.Hour)
		moved.reopen(t)
		h.carol.reopen(t)
		must(t, "continue", moved.Group(h.group).TakeOver(patient(t)))
		h.move(h.alice)
		for _, d := range []*device{h.carol, h.alice} {
			d.sees(t, h.group, "the offer", client.Group.Offered)
			must(t, "accept", d.Group(h.group).Accept(patient(t)))
		}
		h.together(3, 2, []string{"before", "queued"}, h.alice, moved, h.carol)
	})
}

func TestMemberLeavesAStrandedGroup(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		h.lose(h.alice, h.bob, h.carol)
		h.move(h.bob)
		must(t, "leave", h.bob.Group(h.group).Leave(patient(t)))
		h.move(h.alice, h.carol)
		h.alice.writes(t, h.group, "after")
		h.carol.gets(t, "after")
		groups, err := h.bob.Groups(t.Context())
		if err != nil || slices.ContainsFunc(groups, is(client.GroupJoined)) {
			t.Errorf("got %+v, %v, want no membership", groups, err)
		}
	})
}

func TestEarlierRecoveryNeedsNoSecondApproval(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		quit(t, h.bob)
		bob := h.bob.recoversOn(t, h.w, "new-phone")
		time.Sleep(2 * time.Minute)
		must(t, "approve", h.alice.Group(h.group).Approve(patient(t), bob.id(), 0))
		bob.sees(t, h.group, "back", joined(3))
		h.lose(h.alice, bob, h.carol)
		h.move(bob, h.alice, h.carol)
		bob.writes(t, h.group, "after")
		h.together(3, 1, []string{"after"}, h.alice, bob, h.carol)
	})
}

func TestGroupOutlivesASecondCluster(t *testing.T) {
	testenv.Extended(t)
	inHousehold(t, "", func(t *testing.T, h *household) {
		h.lose(h.alice, h.bob, h.carol)
		h.move(h.alice, h.bob) // Carol misses this cluster
		h.alice.stop()
		h.bob.stop()
		h.w.Continue(t, "third-host", true)
		h.move(h.alice, h.bob, h.carol)
		tablet := h.bob.link(t, h.w, "tablet")
		h.carol.writes(t, h.group, "after")
		h.together(3, 1, []string{"after"}, h.alice, h.bob, h.carol, tablet)
	})
}
