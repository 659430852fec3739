package admission

import (
	"bytes"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
)

var keeper, phone, laptop, thief = key(20), key(21), key(22), key(23)

// listing returns a list of Alice's devices that is newer than all earlier ones.
func (c *club) listing(verb Verb, devices ...private.SigningKey) Change {
	c.now = c.now.Add(time.Second)
	change := c.change(verb, alice, c.now)
	change.Keeper = keeper.Public()
	for _, d := range devices {
		change.Keys = append(change.Keys, d.Public())
	}
	return change
}

func TestOnlyListedDevicesInvite(t *testing.T) {
	c := newClub(t)
	both := c.listing(Devices, phone, laptop).Sign(alice)
	c.want(fault.Denied, c.listing(Devices, bob).Sign(bob))
	c.want(nil, both)
	older := c.listing(Devices, phone, laptop).Sign(phone)
	c.want(nil, c.listing(Devices, phone).Sign(phone))
	c.want(nil, older) // replayed, without effect
	c.want(fault.Denied, both)
	c.want(fault.Denied, c.listing(Devices, laptop).Sign(laptop))
	c.want(fault.Denied, c.change(Leave, alice, 0).Sign(alice))

	c.check(alice, nil)
	c.invite(alice, 1, fault.Denied)
	c.invite(laptop, 1, fault.Unauthenticated)
	c.invite(phone, 2, nil)
	c.invite(phone, 1, fault.Limited) // the allowance is the user's
}

func TestKeeperOutranksAStolenDevice(t *testing.T) {
	c := newClub(t)
	c.want(fault.Denied, c.listing(Reclaim, phone).Sign(keeper))
	c.want(nil, c.listing(Devices).Sign(alice))

	stash, guest := c.invite(alice, 1, nil), key(5)
	c.want(nil, c.change(Sponsor, guest, c.now.Add(GuestLife)).Sign(alice))
	seizure := c.listing(Devices, thief)
	seizure.Keeper, seizure.Time = thief.Public(), c.now.Add(slack)
	c.want(nil, seizure.Sign(alice))
	c.want(fault.Denied, c.listing(Reclaim, thief).Sign(thief))

	reclaim := c.listing(Reclaim, phone).Sign(keeper)
	c.want(nil, reclaim)
	c.check(alice, fault.Denied)
	c.check(thief, fault.Unauthenticated)
	c.check(guest, fault.Unauthenticated)
	c.want(fault.Denied, stash.Redeem(carol))
	c.want(fault.Denied, c.change(Sponsor, guest, c.now.Add(GuestLife)).Sign(alice))
	c.want(fault.Denied, seizure.Sign(thief))
	c.want(nil, c.invite(admin, 1, nil).Redeem(alice)) // has no effect
	c.check(alice, fault.Denied)

	c.check(keeper, nil)
	c.want(nil, c.change(Sponsor, guest, c.now.Add(GuestLife)).Sign(phone))
	c.check(guest, nil)
	c.want(nil, c.listing(Devices, phone, laptop).Sign(phone))
	c.want(nil, reclaim) // replayed, without effect
	c.check(laptop, nil)
	if again, err := DecodeRoster(c.Encode()); err != nil || !bytes.Equal(again.Encode(), c.Encode()) {
		t.Errorf("the roster does not survive its encoding: %v", err)
	}

	c.want(nil, c.change(Revoke, alice, c.Users[0].JoinedAt).Sign(admin))
	c.check(laptop, fault.Denied)
	c.check(keeper, fault.Denied)
}

func TestInvitationIsReturnedTwiceAndLeavesATrace(t *testing.T) {
	c := newClub(t)
	link := c.invite(admin, 1, nil)
	for _, user := range []private.SigningKey{bob, carol} {
		c.want(nil, link.Redeem(user))
		c.want(nil, c.change(Leave, user, 0).Sign(user))
		c.want(nil, c.change(Leave, user, 0).Sign(user)) // the answer was lost
		c.want(fault.Denied, link.Redeem(user))
		c.check(user, fault.Denied)
	}
	c.want(nil, link.Redeem(thief))
	c.want(fault.Denied, c.change(Leave, thief, 0).Sign(thief))
	if got := c.returns(link.Secret.Signing().Public()); got != 2 {
		t.Errorf("got %d users who left, want 2", got)
	}
}

// While a node of protocol 3 remains, every replica must reach the roster that it does, in its format.
func TestEarlierRulesHoldUntilAllNodesAreUpgraded(t *testing.T) {
	c := newClub(t)
	c.protocol = directory.DevicesProtocol - 1
	c.want(fault.ErrVersion, c.listing(Devices, phone).Sign(alice))
	link := c.invite(admin, 1, nil)
	for range 4 {
		c.want(nil, link.Redeem(bob))
		c.want(nil, c.change(Leave, bob, 0).Sign(bob))
	}
	if len(c.Users) != 1 || c.Encode()[0] != formatVersion {
		t.Errorf("got %d users in format %d, want 1 in format %d", len(c.Users), c.Encode()[0], formatVersion)
	}
}
