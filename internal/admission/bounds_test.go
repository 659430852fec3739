package admission

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// lowKey returns distinct keys that sort by n, and before those of the tests' users.
func lowKey(n int) (k Key) {
	binary.BigEndian.PutUint32(k[len(k)-4:], uint32(n+1))
	return k
}

// fillUsers adds users until the roster has n.
func (c *club) fillUsers(n int) {
	more := make([]User, n-len(c.Users))
	for i := range more {
		more[i] = User{Key: lowKey(i), JoinedAt: c.now}
	}
	c.Users = slices.Concat(more, c.Users)
}

func TestFullRosterAdmitsNobodyEvenAfterARevocation(t *testing.T) {
	testenv.Slow(t)
	c := newClub(t)
	link := c.invite(admin, 2, nil)
	c.fillUsers(MaxUsers - 1)
	c.want(nil, link.Redeem(bob))
	c.want(fault.Limited, link.Redeem(carol))
	c.want(nil, c.change(Revoke, bob, c.now).Sign(admin))
	c.want(fault.Limited, link.Redeem(carol))
	c.check(alice, nil)
}

func TestOpenClusterLeavesRoomForInvitedUsers(t *testing.T) {
	c := newClub(t)
	c.set("invite-only", 0)
	link := c.invite(admin, 1, nil)
	c.fillUsers(maxUninvited - 1)
	c.want(nil, c.change(Register, bob, 0).Sign(bob))
	c.want(fault.Limited, c.change(Register, carol, 0).Sign(carol))
	c.want(nil, link.Redeem(carol))
}

func TestExpiredInvitationsMakeRoomAfterAMonth(t *testing.T) {
	c := newClub(t)
	for i := len(c.Invitations); i < MaxInvitations-1; i++ {
		another := c.Invitations[0]
		another.Key = lowKey(i)
		c.Invitations = append(c.Invitations, another)
	}
	c.invite(admin, 1, nil)
	c.invite(admin, 1, fault.Limited)
	c.now = c.now.Add(DefaultLife + keepExpired)
	c.invite(admin, 1, fault.Limited)
	c.now = c.now.Add(time.Second)
	c.invite(admin, 1, nil)
	if got := len(c.Invitations); got != 1 {
		t.Errorf("got %d invitations, want only the new one", got)
	}
}

func TestFullRosterRefusesALongerListOfDevices(t *testing.T) {
	testenv.Slow(t)
	c := newClub(t)
	c.fillUsers(2)
	for i := range maxDeviceKeys - 1 {
		c.devices = append(c.devices, deviceKey{lowKey(i), lowKey(0)})
	}
	c.want(nil, c.listing(Devices, phone).Sign(alice))
	c.want(fault.Limited, c.listing(Devices, phone, laptop).Sign(phone))
	c.check(alice, nil)
}
