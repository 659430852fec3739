package stories

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/unixms"
)

// inviter creates an account that the operator allows to invite, and two groups of it.
func inviter(t *testing.T, w *swarmtest.World) (*device, []ident.GroupID) {
	t.Helper()
	alice := invited(t, w, "alice")
	r, err := w.Roster(patient(t))
	must(t, "get the roster", err)
	must(t, "allow inviting", w.ChangeRoster(patient(t), admission.SetUser(r.Users[0], "Alice A.", true, unixms.Of(time.Now()))))
	time.Sleep(time.Second) // her guard answers from its own copy of the roster, which may lag behind the leader's
	var ids []ident.GroupID
	for _, name := range []string{"family", "choir"} {
		g, err := alice.CreateGroup(patient(t), client.GroupInfo{Name: &name}, client.GroupShared)
		must(t, "create group", err)
		ids = append(ids, g.ID)
	}
	return alice, ids
}

func (d *device) chatNames(t *testing.T) (names []string) {
	t.Helper()
	all, err := d.Conversations(t.Context())
	must(t, "list conversations", err)
	for _, v := range all {
		names = append(names, v.Name)
	}
	slices.Sort(names)
	return names
}

func TestOneLinkLeadsToTheInviterAndTheirGroups(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, groups := inviter(t, w)
		if s, err := alice.Standing(patient(t)); err != nil || s.Label != "Alice A." || !s.CanInvite {
			t.Errorf("got standing %+v, %v, want the operator's label and permission", s, err)
		}
		invitation, err := alice.Invite(patient(t), client.InviteOptions{}, groups...)
		must(t, "invite", err)
		quit(t, alice)

		// Bob closes the app as soon as he has an account, and Alice's is closed all the time.
		cfg := config(t, w, "bob")
		cfg.Cluster, cfg.Invitation = nil, invitation.Link
		c, _, err := client.Create(patient(t), cfg, "bob")
		must(t, "create", err)
		must(t, "close", c.Close())
		bob := &device{cfg: cfg}
		bob.reopen(t)
		must(t, "idle", bob.Idle(patient(t)))
		if got, want := bob.chatNames(t), []string{"alice", "choir", "family"}; !slices.Equal(got, want) {
			t.Errorf("got chats %q, want %q", got, want)
		}
		if news, err := bob.LinkNews(t.Context(), invitation.Link); err != nil || news.Contact || news.Groups > 0 ||
			news.Admission || len(news.Addresses) > 0 {
			t.Errorf("the same link again: got %+v, %v, want nothing new", news, err)
		}

		alice.reopen(t)
		for _, id := range groups {
			bob.sees(t, id, "in", joined(2))
		}
		talk(t, bob, alice, "thanks")
		if _, err := bob.Invite(patient(t), client.InviteOptions{}); !errors.Is(err, client.ErrDenied) {
			t.Errorf("an invitee invites: got %v, want Denied", err)
		}
		quit(t, alice, bob)
	})
}

func TestInvitationToGroupsNeedsBothPermissions(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, groups := inviter(t, w)
		bob := invited(t, w, "bob")
		alice.knows(t, bob)
		bob.knows(t, alice)
		his := bob.founds(t, alice)
		for _, d := range []*device{alice, bob} { // one is no admin of the group, and one may not invite
			if _, err := d.Invite(patient(t), client.InviteOptions{}, his); !errors.Is(err, client.ErrDenied) {
				t.Errorf("%s: got %v, want Denied", d.cfg.Label, err)
			}
		}
		if g, err := bob.Group(his).Get(t.Context()); err != nil || len(g.Links) > 0 {
			t.Errorf("got links %v, %v, want none after a refusal", g.Links, err)
		}

		// An existing account gets the groups whose links are still open, and is told of the other.
		invitation, err := alice.Invite(patient(t), client.InviteOptions{}, groups...)
		must(t, "invite", err)
		closed, err := alice.Group(groups[0]).Get(t.Context())
		must(t, "get group", err)
		must(t, "revoke link", alice.Group(groups[0]).RevokeLink(patient(t), closed.Links[0].Serial))
		must(t, "accept", bob.AcceptInvitation(patient(t), invitation.Link))
		bob.next(t, "a notice", func(e client.Event) bool { return e.Kind == client.EventNotice })
		bob.sees(t, groups[1], "in", joined(2))
		quit(t, alice, bob)
	})
}

func TestRunningClientFollowsTheClusterToANewAddress(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := invited(t, w, "alice"), invited(t, w, "bob")
		alice.knows(t, bob)
		bob.knows(t, alice)
		talk(t, alice, bob, "before")
		time.Sleep(time.Minute)
		backup, err := w.SaveBackup(patient(t))
		must(t, "save backup", err)
		w.Restore(t, backup, "elsewhere")
		link, err := w.Link(0)
		must(t, "get link", err)
		if news, err := alice.LinkNews(t.Context(), link.String()); err != nil || len(news.Addresses) != 1 {
			t.Errorf("got %+v, %v, want one new address", news, err)
		}
		for _, d := range []*device{alice, bob} {
			must(t, "use the link", d.UpdateCluster(patient(t), link.String()))
		}
		talk(t, alice, bob, "after")

		link.ID[0]++
		if err := alice.UpdateCluster(patient(t), link.String()); err == nil {
			t.Error("another cluster's link was used")
		}
		quit(t, alice, bob)
	})
}
