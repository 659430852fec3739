package admission

import (
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
)

// newCurrentClub is newStewardedClub after the upgrade of all nodes.
func newCurrentClub(t testing.TB) *club {
	c := newStewardedClub(t)
	c.protocol = directory.RightsProtocol
	return c
}

// inviteWith is invite for another verb.
func (c *club) inviteWith(verb Verb, by private.SigningKey) *Link {
	c.t.Helper()
	link, change, err := NewLink(c.rng, c.file.Link(), "label", 1, c.now.Add(DefaultLife))
	if err != nil {
		c.t.Fatal(err)
	}
	change.Verb = verb
	if verb == InviteAsking {
		change.Steward = by.Public()
		change.Digest = link.Commitment()
	}
	c.want(nil, change.Sign(by))
	return link
}

func (c *club) allow(k private.SigningKey, canInvite bool) {
	c.t.Helper()
	c.want(nil, c.setUser(k, "label", canInvite).Sign(admin))
}

// wantState checks the state that "swarmd invite list" shows, and that a newcomer agrees.
func (c *club) wantState(l *Link, want string) {
	c.t.Helper()
	if got := c.Invitations[c.invitation(l.Key())].State(c.now); got != want {
		c.t.Fatalf("got the state %q, want %q", got, want)
	}
	var refusal error
	if want != "valid" {
		refusal = fault.Denied
	}
	c.want(refusal, c.change(Ask, l.Secret.Signing(), 0).Sign(l.Secret.Signing()))
}

func TestInvitationsEndWithTheRightOfTheirMaker(t *testing.T) {
	appoint := func(c *club) { c.want(nil, c.appoint(bob, true)) }
	dismiss := func(c *club) { c.want(nil, c.appoint(bob, false)) }
	allow := func(c *club) { c.allow(bob, true) }
	forbid := func(c *club) { c.allow(bob, false) }
	order := func(verb Verb) func(*club) { return func(c *club) { c.give(nil, verb, bob) } }
	both := func(first, second func(*club)) func(*club) {
		return func(c *club) {
			first(c)
			second(c)
		}
	}
	for name, test := range map[string]struct{ give, end func(*club) }{
		"steward":            {appoint, dismiss},
		"inviter":            {allow, forbid},
		"founder":            {both(appoint, allow), both(dismiss, forbid)},
		"a steward's order":  {order(Allow), order(Forbid)},
		"a reversed order":   {order(Allow), func(c *club) { c.want(nil, c.reversal(c.Orders[0])) }},
		"a steward's ouster": {both(order(Readmit), allow), order(Remove)},
	} {
		t.Run(name, func(t *testing.T) {
			for _, ofEverybody := range []uint64{0, 3} {
				c := newCurrentClub(t)
				c.set("user-invites", ofEverybody)
				test.give(c)
				thiefs, others := c.invite(bob, 50, nil), []*Link{c.invite(alice, 1, nil), c.invite(admin, 1, nil)}
				test.end(c)
				c.wantState(thiefs, "revoked")
				test.give(c)
				c.wantState(thiefs, "revoked")
				c.want(fault.Denied, thiefs.Redeem(thief))
				for _, l := range append(others, c.invite(bob, 1, nil)) {
					c.wantState(l, "valid")
				}
			}
		})
	}
}

func TestFormerStewardWhoMayInviteKeepsOnlyOrdinaryInvitations(t *testing.T) {
	c := newCurrentClub(t)
	c.allow(alice, true)
	ordinary, asking := c.inviteWith(Invite, alice), c.inviteWith(InviteAsking, alice)
	c.allow(alice, true) // as for a new label
	c.wantState(asking, "valid")
	c.want(nil, c.appoint(alice, false))
	c.want(nil, c.appoint(alice, true))
	c.wantState(asking, "revoked")
	c.wantState(ordinary, "valid")
}

func TestGuestsEndWithTheAdmissionOfTheirSponsor(t *testing.T) {
	c := newCurrentClub(t)
	c.want(nil, c.change(Sponsor, thief, c.now.Add(GuestLife)).Sign(bob))
	c.want(nil, c.change(Sponsor, phone, c.now.Add(GuestLife)).Sign(carol))
	c.give(nil, Remove, bob)
	c.give(nil, Readmit, bob)
	c.check(thief, fault.Unauthenticated)
	c.check(phone, nil)
}

func TestReturningAnInvitationDoesNotRenewItsRight(t *testing.T) {
	c := newCurrentClub(t)
	link, leave := c.inviteWith(InviteInviters, admin), Change{Verb: Leave, Cluster: c.file.ID}
	c.want(nil, link.Redeem(key(30)))
	c.want(nil, leave.Sign(key(30)))
	c.want(nil, link.Redeem(key(31)))
	c.allow(key(31), false)
	c.want(fault.Denied, leave.Sign(key(31)))
	c.wantState(link, "used")
}

// While a node of release 0.7 remains, every replica must reach the roster that it does.
func TestRightsOnlySuspendInvitationsUntilAllNodesAreUpgraded(t *testing.T) {
	c := newStewardedClub(t)
	c.invite(alice, 1, nil)
	c.want(nil, c.change(Sponsor, thief, c.now.Add(GuestLife)).Sign(bob))
	invitations := c.Invitations
	c.give(nil, Remove, bob)
	c.want(nil, c.appoint(alice, false))
	if !slices.Equal(c.Invitations, invitations) || len(c.guests) != 1 || c.Protocol() != directory.StewardProtocol {
		t.Errorf("got %+v, want the former invitations and guests, in the format of release 0.7", c.Roster)
	}
	c.protocol = directory.RightsProtocol
	c.allow(carol, true)
	if got := c.Protocol(); got != directory.RightsProtocol {
		t.Errorf("got protocol %d for nodes that join, want %d", got, directory.RightsProtocol)
	}
}
