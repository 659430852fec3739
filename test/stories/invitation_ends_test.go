package stories

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// withoutGroups returns an invitation as a client uses it that does not check its group links.
func withoutGroups(t *testing.T, link string) string {
	l, err := admission.ParseLink(link)
	must(t, "parse the link", err)
	l.Groups, l.GroupNames = nil, nil
	return l.Text()
}

// twoAdmins returns the admins of a group, and an invitation to it that the first has made. The second joins after that.
func twoAdmins(t *testing.T, w *swarmtest.World, form client.GroupForm) (alice, bob *device, group ident.GroupID, flyer client.ClusterInvitation) {
	alice, _ = inviter(t, w)
	g, err := alice.CreateGroup(patient(t), client.GroupInfo{Name: new("club")}, form)
	must(t, "create group", err)
	flyer, err = alice.Invite(patient(t), client.InviteOptions{Uses: 3}, g.ID)
	must(t, "invite", err)
	bob, err = accept(t, w, "bob", flyer.Link)
	must(t, "accept", err)
	alice.sees(t, g.ID, "in", joined(2))
	must(t, "promote", alice.Group(g.ID).SetRole(patient(t), bob.id(), client.RoleAdmin))
	bob.sees(t, g.ID, "promoted", func(g client.Group) bool { return g.Role == client.RoleAdmin })
	return alice, bob, g.ID, flyer
}

func eachForm(t *testing.T, story func(*testing.T, *swarmtest.World, client.GroupForm)) {
	for _, form := range []client.GroupForm{client.GroupShared, client.GroupPublic} {
		t.Run(string(form), func(t *testing.T) {
			club(t, func(t *testing.T, w *swarmtest.World) { story(t, w, form) })
		})
	}
}

func TestLinksEndWhenTheirMakerGoes(t *testing.T) {
	testenv.Extended(t)
	for _, how := range []string{"leaves", "leaves after a demotion", "deletes the account"} {
		t.Run(how, func(t *testing.T) {
			eachForm(t, func(t *testing.T, w *swarmtest.World, form client.GroupForm) {
				alice, bob, group, flyer := twoAdmins(t, w, form)
				plain, err := alice.Group(group).CreateLink(patient(t), time.Now().Add(time.Hour), 5, 0)
				must(t, "create a link", err)
				personal, err := alice.Invite(patient(t), client.InviteOptions{})
				must(t, "invite", err)
				bobs, err := bob.Group(group).CreateLink(patient(t), time.Now().Add(time.Hour), 5, 0)
				must(t, "create a link", err)
				quit(t, bob)
				bob.reopen(t)
				if links, err := bob.Group(group).LinksOf(t.Context(), alice.id()); err != nil || len(links) != 2 {
					t.Fatalf("got %+v, %v, want Alice's two links", links, err)
				}

				demoted := how == "leaves after a demotion"
				if demoted {
					must(t, "demote", bob.Group(group).SetRole(patient(t), alice.id(), client.RoleMember))
					alice.sees(t, group, "demoted", func(g client.Group) bool { return g.Role == client.RoleMember })
				}
				quit(t, bob)
				if how == "deletes the account" {
					_, err = alice.DeleteAccount(patient(t), alice.words)
					wantRefusal(t, "the invitation without a group", checkAdmission(t, w, personal.Link), "revoked")
				} else {
					err = alice.Group(group).Leave(patient(t))
					must(t, "the invitation without a group", checkAdmission(t, w, personal.Link))
				}
				must(t, how, err)
				alice.stop()
				wantRefusal(t, "the flyer", checkAdmission(t, w, flyer.Link), "revoked")
				if demoted {
					bob.reopen(t)
					bob.sees(t, group, "alone", joined(1))
					quit(t, bob)
				}

				dave := invited(t, w, "dave")
				_, _ = dave.JoinGroup(patient(t), plain.Link) // a closed group refuses later
				bob.reopen(t)
				time.Sleep(time.Minute)
				bob.sees(t, group, "alone with his own link", func(g client.Group) bool {
					return joined(1)(g) && len(g.Links) == 1 && g.Links[0].Serial == bobs.Serial
				})
				quit(t, bob, dave)
			})
		})
	}
}

func TestRevokedLinkMakesNoAccountAndNoContact(t *testing.T) {
	testenv.Extended(t)
	eachForm(t, func(t *testing.T, w *swarmtest.World, form client.GroupForm) {
		alice, bob, group, flyer := twoAdmins(t, w, form)
		quit(t, alice)
		must(t, "start a generation", bob.Group(group).Rekey(patient(t)))
		early, err := accept(t, w, "early", flyer.Link)
		must(t, "accept in time", err)
		early.sees(t, group, "in", joined(3))
		links, err := bob.Group(group).LinksOf(t.Context(), alice.id())
		must(t, "list links", err)
		must(t, "revoke", bob.Group(group).RevokeLink(patient(t), links[0].Serial))

		for range 2 { // the last use is returned
			if _, err := accept(t, w, "stranger", flyer.Link); !errors.Is(err, client.ErrNotFound) {
				t.Fatalf("create an account: got %v, want NotFound", err)
			}
		}
		dave := invited(t, w, "dave")
		if err := dave.AcceptInvitation(patient(t), flyer.Link); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("accept with an account: got %v, want NotFound", err)
		}
		modified, err := accept(t, w, "modified", withoutGroups(t, flyer.Link))
		must(t, "accept without the check", err)
		quit(t, early, dave, modified)

		alice.reopen(t)
		must(t, "sync", alice.SyncToHeads(patient(t)))
		time.Sleep(time.Minute)
		for d, want := range map[*device]bool{early: true, dave: false, modified: false} {
			wantContact(t, alice, d, want)
		}
		quit(t, alice, bob)
	})
}

func wantContact(t *testing.T, d, other *device, want bool) {
	t.Helper()
	if contact, _ := d.Contact(other.id()).Get(t.Context()); contact.Approved != want {
		t.Errorf("%s is a contact: got %t, want %t", other.cfg.Label, contact.Approved, want)
	}
}

// The maker is off in each case, and finds the link gone.
func TestLinkThatWasValidMakesAContact(t *testing.T) {
	testenv.Extended(t)
	for name, meanwhile := range map[string]func(t *testing.T, admin, newcomer *device, group ident.GroupID){
		"used up": func(t *testing.T, admin, newcomer *device, group ident.GroupID) {
			admin.reopen(t)
			newcomer.sees(t, group, "in", joined(3))
			must(t, "leave", newcomer.Group(group).Leave(patient(t)))
			admin.sees(t, group, "gone", joined(2))
		},
		"expired": func(t *testing.T, admin, _ *device, group ident.GroupID) {
			time.Sleep(80 * time.Minute)
			admin.reopen(t)
			_, err := admin.Group(group).CreateLink(patient(t), time.Now().Add(time.Hour), 1, 0) // drops the expired one
			must(t, "make another link", err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			club(t, func(t *testing.T, w *swarmtest.World) {
				alice, bob, group, _ := twoAdmins(t, w, client.GroupShared)
				invitation, err := alice.Invite(patient(t), client.InviteOptions{For: 10 * time.Minute}, group)
				must(t, "invite", err)
				quit(t, alice, bob)
				newcomer, err := accept(t, w, "newcomer", invitation.Link)
				must(t, "accept", err)
				newcomer.writes(t, alice.id(), "thanks")
				meanwhile(t, bob, newcomer, group)
				must(t, "accept again", newcomer.AcceptInvitation(patient(t), invitation.Link))

				alice.reopen(t)
				if alice.gets(t, "thanks").Request {
					t.Error("the newcomer's first message is a request")
				}
				wantContact(t, alice, newcomer, true)
			})
		})
	}
}

func TestRestoreEndsAllInvitationsAndTellsTheirMakers(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, _ := inviter(t, w)
		links := map[string]string{"used": invite(t, w, "bob"), "unused": invite(t, w, "carol")}
		var withdrawn string
		for _, label := range []string{"flyer", "withdrawn"} {
			i, err := alice.Invite(patient(t), client.InviteOptions{Label: label, Uses: 2})
			must(t, "invite", err)
			links[label], withdrawn = i.Link, i.ID
		}
		backup, err := w.SaveBackup(patient(t))
		must(t, "save backup", err)
		bob, err := accept(t, w, "bob", links["used"])
		must(t, "accept", err)
		must(t, "withdraw", alice.WithdrawInvitation(patient(t), withdrawn))
		later, err := alice.Invite(patient(t), client.InviteOptions{Label: "later"})
		must(t, "invite", err)
		links["later"] = later.Link

		quit(t, alice, bob)
		w.Restore(t, backup, w.NodeHost(0))
		for label, link := range links {
			if _, err := accept(t, w, "stranger-"+label, link); !errors.Is(err, client.ErrNotAdmitted) {
				t.Errorf("the invitation %q: got %v, want a refusal", label, err)
			}
		}
		notices, err := alice.pull(t)
		must(t, "pull", err)
		told := strings.Join(notices, "\n")
		if strings.Count(told, "ended your invitation") != 2 || !strings.Contains(told, `"flyer"`) || !strings.Contains(told, `"later"`) {
			t.Errorf("Alice was told %q, want a notice for each open invitation", notices)
		}
		alice.reopen(t)
		alice.invitations(t, 0)
		fresh, err := alice.Invite(patient(t), client.InviteOptions{})
		must(t, "invite again", err)
		_, err = accept(t, w, "dave", fresh.Link)
		must(t, "accept a new invitation", err)
	})
}
