package stories

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

func checkAdmission(t *testing.T, w *swarmtest.World, link string) error {
	cfg := config(t, w, "reader")
	cfg.Invitation = link
	return cfg.CheckAdmission(patient(t))
}

func (d *device) invitations(t *testing.T, want int) []client.OpenInvitation {
	t.Helper()
	all, err := d.Invitations(t.Context())
	if err != nil || len(all) != want {
		t.Fatalf("got the invitations %+v, %v, want %d", all, err, want)
	}
	return all
}

func TestOneLinkServesAClubUntilItIsWithdrawn(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, groups := inviter(t, w)
		alice.writes(t, groups[0], "welcome")
		i, err := alice.Invite(patient(t), client.InviteOptions{Label: "flyer", Uses: 5, History: 14}, groups[0])
		must(t, "invite", err)
		l, err := admission.ParseLink(i.Link)
		if err != nil || l.InviterName != "alice" || !slices.Equal(l.GroupNames, []string{"family"}) {
			t.Fatalf("got the link %+v, %v, want both names", l, err)
		}
		must(t, "check the link", checkAdmission(t, w, i.Link))
		wantRefusal(t, "no link", checkAdmission(t, w, ""), "by invitation only")

		bob, err := accept(t, w, "bob", i.Link)
		must(t, "accept without an account", err)
		bob.gets(t, "welcome")
		carol, dave := invited(t, w, "carol"), invited(t, w, "dave")
		must(t, "accept with an account", carol.AcceptInvitation(patient(t), i.Link))
		alice.sees(t, groups[0], "both are in", joined(3))
		if got := alice.invitations(t, 1)[0]; got.Used != 2 || got.Label != "flyer" || got.Link != i.Link || got.Outdated {
			t.Errorf("got %+v, want the flyer, used twice", got)
		}

		// The app closes before the withdrawal has left it.
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if err := alice.WithdrawInvitation(ended, i.ID); err == nil {
			t.Error("an interrupted withdrawal reported success")
		}
		quit(t, alice)
		alice.reopen(t)
		time.Sleep(time.Minute)
		alice.invitations(t, 0)
		wantRefusal(t, "check", checkAdmission(t, w, i.Link), "revoked")
		_, err = accept(t, w, "erin", i.Link)
		wantRefusal(t, "create", err, "revoked")
		if err := dave.CheckInvitation(patient(t), i.Link); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("an account checks the link: got %v, want NotFound", err)
		}
		must(t, "accept anyway", dave.AcceptInvitation(patient(t), withoutGroups(t, i.Link)))
		time.Sleep(time.Minute)
		if contact, _ := alice.Contact(dave.id()).Get(t.Context()); contact.Approved {
			t.Error("a withdrawn link made a contact")
		}
		alice.sees(t, groups[0], "no more are in", joined(3))
		quit(t, alice, bob, carol, dave)
	})
}

func TestLinkWithoutAdmissionServesOnlyAccounts(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := invited(t, w, "alice"), invited(t, w, "bob")
		g, err := alice.CreateGroup(patient(t), client.GroupInfo{Name: new("choir")}, "")
		must(t, "create group", err)
		i, err := alice.Invite(patient(t), client.InviteOptions{NoAdmission: true}, g.ID)
		if err != nil || i.Admits {
			t.Fatalf("got %+v, %v, want a link that does not admit", i, err)
		}
		wantRefusal(t, "check", checkAdmission(t, w, i.Link), "by invitation only")
		_, err = accept(t, w, "stranger", i.Link)
		wantRefusal(t, "create", err, "by invitation only")
		must(t, "accept", bob.AcceptInvitation(patient(t), i.Link))
		bob.sees(t, g.ID, "in", joined(2))
		quit(t, alice, bob)
	})
}

func TestInvitationEndsWithItsGroupLinks(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, groups := inviter(t, w)
		bob := invited(t, w, "bob")
		i, err := alice.Invite(patient(t), client.InviteOptions{}, groups[0])
		must(t, "invite", err)
		must(t, "accept", bob.AcceptInvitation(patient(t), i.Link)) // the roster does not count an account
		alice.sees(t, groups[0], "in", joined(2))
		quit(t, alice, bob)
		alice.reopen(t) // saves the hour until its next upkeep
		time.Sleep(time.Minute)
		wantRefusal(t, "check", checkAdmission(t, w, i.Link), "revoked")
		alice.invitations(t, 0)
		quit(t, alice)
	})
}

func TestRequestThatOutlastsItsLinkWaitsForApproval(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, groups := inviter(t, w)
		alice.writes(t, groups[0], "welcome")
		i, err := alice.Invite(patient(t), client.InviteOptions{For: 2 * time.Minute, History: 14}, groups[0])
		must(t, "invite", err)
		quit(t, alice)
		bob, err := accept(t, w, "bob", i.Link)
		must(t, "accept", err)
		time.Sleep(3 * time.Minute)
		alice.reopen(t)
		time.Sleep(time.Minute)
		waiting := func() (n int) {
			all, err := alice.Conversations(t.Context())
			must(t, "list chats", err)
			for _, v := range all {
				n += v.JoinRequests
			}
			return n
		}
		if got := waiting(); got != 1 {
			t.Fatalf("got %d requests in the list of chats, want 1", got)
		}
		must(t, "approve", alice.Group(groups[0]).Approve(patient(t), bob.id(), 0))
		bob.gets(t, "welcome")
		bob.sees(t, groups[0], "in", joined(2))
		if got := waiting(); got != 0 {
			t.Errorf("got %d requests after the approval, want none", got)
		}
		quit(t, alice, bob)
	})
}

func TestFormerAdminIsToldThatHerLinkStaysOpen(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, groups := inviter(t, w)
		group := groups[0]
		i, err := alice.Invite(patient(t), client.InviteOptions{Uses: 3}, group)
		must(t, "invite", err)
		bob, err := accept(t, w, "bob", i.Link)
		must(t, "accept", err)
		alice.sees(t, group, "in", joined(2))
		must(t, "promote", alice.Group(group).SetRole(patient(t), bob.id(), client.RoleAdmin))
		bob.sees(t, group, "promoted", func(g client.Group) bool { return g.Role == client.RoleAdmin })
		must(t, "demote", bob.Group(group).SetRole(patient(t), alice.id(), client.RoleMember))
		alice.sees(t, group, "demoted", func(g client.Group) bool { return g.Role == client.RoleMember })

		if err := alice.WithdrawInvitation(patient(t), i.ID); !errors.Is(err, client.ErrDenied) {
			t.Errorf("withdraw: got %v, want Denied", err)
		}
		wantRefusal(t, "check", checkAdmission(t, w, i.Link), "revoked")
		open := alice.invitations(t, 1)[0]
		must(t, "revoke", bob.Group(group).RevokeLink(patient(t), open.Groups[0].Serial))
		alice.sees(t, group, "no link", func(g client.Group) bool { return len(g.Links) == 0 })
		must(t, "withdraw again", alice.WithdrawInvitation(patient(t), i.ID))
		alice.invitations(t, 0)
		quit(t, alice, bob)
	})
}

func TestGuestLearnsThatOthersHaveUsedUpTheLink(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, groups := inviter(t, w)
		i, err := alice.Invite(patient(t), client.InviteOptions{Uses: 2}, groups[0])
		must(t, "invite", err)
		quit(t, alice)
		bob, carol, dave := invited(t, w, "bob"), invited(t, w, "carol"), invited(t, w, "dave")
		for _, d := range []*device{bob, carol, dave} {
			must(t, "accept", d.AcceptInvitation(patient(t), i.Link))
			time.Sleep(time.Minute)
		}
		alice.reopen(t)
		time.Sleep(time.Minute)
		in, told := 0, 0
		for _, d := range []*device{bob, carol, dave} {
			g, err := d.Group(groups[0]).Get(t.Context())
			must(t, "get group", err)
			if g.Status == client.GroupJoined {
				in++
			} else if g.Status != client.GroupWaiting && g.Cause != "" {
				told++
			}
		}
		if in != 2 || told != 1 {
			t.Errorf("%d are in and %d were told, want 2 and 1", in, told)
		}
		quit(t, alice, bob, carol, dave)
	})
}
