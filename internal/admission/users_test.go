package admission

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
)

func (c *club) user(k private.SigningKey) User {
	at, _ := c.find(k.Public())
	return c.Users[at]
}

func (c *club) setUser(k private.SigningKey, label string, canInvite bool) Change {
	change := SetUser(c.user(k), label, canInvite, c.now)
	change.Cluster = c.file.ID
	return change
}

func TestAdminLetsSingleUsersInvite(t *testing.T) {
	c := newClub(t)
	c.set("user-invites", 0)
	allow := c.setUser(alice, "alice", true)
	c.want(fault.ErrVersion, allow.Sign(admin))
	c.protocol = directory.InvitersProtocol
	c.want(fault.Denied, allow.Sign(alice))
	c.invite(alice, 1, fault.Denied)

	c.want(nil, allow.Sign(admin))
	c.want(nil, allow.Sign(admin)) // a retry
	link := c.invite(alice, 20, nil)
	c.invite(alice, inviterAllowance, fault.Limited)
	c.want(nil, link.Redeem(bob))
	c.invite(bob, 1, fault.Denied)

	c.want(nil, c.setUser(alice, "alice", false).Sign(admin))
	c.want(fault.Denied, link.Redeem(carol))
	c.want(fault.Invalid, allow.Sign(admin)) // a node replays it

	// Neither does a replay work after the user has returned.
	c.want(nil, c.change(Revoke, alice, c.user(alice).JoinedAt).Sign(admin))
	c.now++
	c.want(nil, c.invite(admin, 1, nil).Redeem(alice))
	c.want(fault.Invalid, allow.Sign(admin))
}

func TestOnlyTheAdminInvitesInviters(t *testing.T) {
	c := newClub(t)
	c.protocol = directory.InvitersProtocol
	link, change, _ := NewLink(c.rng, c.file.Link(), "mum", 1, c.now+1000)
	change.Verb = InviteInviters
	c.want(fault.Denied, change.Sign(alice))
	c.want(nil, change.Sign(admin))
	c.set("user-invites", 0)
	c.want(nil, link.Redeem(bob))
	want := Standing{ID: Key(bob.Public()).ID(), Label: "mum", CanInvite: true}
	if got, err := c.StandingOf(c.params, bob.Public()); got != want || err != nil {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	if _, err := c.StandingOf(c.params, carol.Public()); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("a stranger's standing: got %v, want Unauthenticated", err)
	}
	if got, err := DecodeRoster(c.Encode()); err != nil || !reflect.DeepEqual(got.Users, c.Users) ||
		!reflect.DeepEqual(got.Invitations, c.Invitations) {
		t.Errorf("decoded %+v, %v, want %+v", got, err, c.Roster)
	}
}

func TestLabelsAreDistinct(t *testing.T) {
	r := &Roster{Users: []User{
		{Key: Key{1, 1}, Label: "choir"},
		{Key: Key{2, 2}, Label: "Choir"},
		{Key: Key{2, 2, 2}, Label: "choir"},
		{Key: Key{3}, Label: "choir-0101"},
		{Key: Key{4}},
		{Key: Key{5}, Label: "bob"},
		{Key: Key{6}, Label: "bob", RevokedAt: 1},
	}}
	got := slices.Sorted(maps.Values(r.Labels()))
	want := "Choir-020200000000 bob bob-0600 choir-0101-030000000000 choir-010100000000 choir-020202000000 user-0400"
	if strings.Join(got, " ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

func TestInviteesIncludeThoseOfRevokedUsers(t *testing.T) {
	r := &Roster{Users: []User{{Key: Key{1}}, {Key: Key{2}, InvitedBy: Key{1}, RevokedAt: 1},
		{Key: Key{3}, InvitedBy: Key{2}}, {Key: Key{4}, InvitedBy: Key{1}}, {Key: Key{5}}}}
	if got := r.Invitees(Key{1}); len(got) != 2 || got[0].Key != (Key{4}) || got[1].Key != (Key{3}) {
		t.Errorf("got %v, want users 4 and 3", got)
	}
}

func TestLinkCarriesGroups(t *testing.T) {
	link := newClub(t).invite(alice, 1, nil)
	link.Token, link.InviterName = make([]byte, tokenSize), "Älice"
	for n := 1; n <= MaxLinkGroups+1; n++ {
		link.Groups = append(link.Groups, groupPrefix+strings.Repeat("abc"+string(rune('0'+n)), 17))
		got, err := ParseLink(link.Text())
		if n > MaxLinkGroups {
			if !errors.Is(err, fault.Invalid) {
				t.Errorf("%d groups: got %v, want Invalid", n, err)
			}
		} else if err != nil || !slices.Equal(got.Groups, link.Groups) || got.InviterName != link.InviterName {
			t.Errorf("%d groups: got %v, want them and the name back", n, err)
		}
	}
}

func TestOnlyItsMakerWithdrawsAnInvitation(t *testing.T) {
	c := newClub(t)
	c.want(nil, c.invite(admin, 1, nil).Redeem(bob))
	link, operators := c.invite(alice, 2, nil), c.invite(admin, 1, nil)
	withdrawal := c.change(Withdraw, link.Secret.Signing(), 0)
	question := c.change(Ask, link.Secret.Signing(), 0).Sign(link.Secret.Signing())
	c.want(fault.Denied, withdrawal.Sign(alice)) // older nodes would refuse it

	c.protocol = directory.OwnInvitationsProtocol
	c.want(fault.Denied, withdrawal.Sign(bob))
	c.want(fault.Denied, withdrawal.Sign(link.Secret.Signing()))
	c.want(fault.Denied, c.change(Withdraw, operators.Secret.Signing(), 0).Sign(alice))
	before := c.Roster
	c.want(nil, question)
	c.want(fault.Unauthenticated, c.change(Ask, link.Secret.Signing(), 0).Sign(carol))
	if c.Roster != before {
		t.Error("a question changed the roster")
	}
	c.invite(alice, 1, fault.Limited)
	c.want(nil, withdrawal.Sign(alice))
	c.want(fault.Denied, question)
	c.want(fault.Denied, link.Redeem(carol))
	c.invite(alice, 2, nil)
}
