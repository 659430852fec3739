package admission

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

var tablet = key(24)

// reinvite revokes Alice with the given Uses, and returns a steward's invitation for her.
func (c *club) reinvite(uses uint16) *Link {
	c.t.Helper()
	revocation := c.change(Revoke, alice, c.user(alice).JoinedAt)
	revocation.Uses = uses
	c.want(nil, revocation.Sign(admin))
	c.now++
	return c.inviteWith(InviteSteward, admin)
}

// redeemListing returns the change with which actor accepts l for Alice.
func redeemListing(l *Link, actor private.SigningKey, at unixms.Time, devices ...private.SigningKey) []byte {
	var keys []Key
	for _, d := range devices {
		keys = append(keys, d.Public())
	}
	return l.RedeemListing(actor, alice.Public(), keys, at)
}

// wantStewards checks which keys act as the steward Alice, also in the stored roster.
func (c *club) wantStewards(want ...private.SigningKey) {
	c.t.Helper()
	r, err := DecodeRoster(c.Encode())
	if err != nil {
		c.t.Fatal(err)
	}
	for name, k := range map[string]private.SigningKey{"shared": alice, "phone": phone, "laptop": laptop, "tablet": tablet, "thief": thief} {
		wanted := slices.ContainsFunc(want, func(w private.SigningKey) bool { return w.Public() == k.Public() })
		if err := r.CheckSteward(c.params, alice.Public(), k.Public()); (err == nil) != wanted {
			c.t.Errorf("the %s key: got %v, want a steward: %v", name, err, wanted)
		}
	}
}

// losePhone has Alice remove her phone with the phrase. It returns the time of a list that still has the phone.
func (c *club) losePhone() unixms.Time {
	earlier := c.listing(Devices, phone, laptop, tablet)
	c.want(nil, earlier.Sign(alice))
	c.want(nil, c.listing(Reclaim, laptop, tablet).Sign(keeper))
	return earlier.Time
}

func TestRemovedDeviceStaysOutWhenItsUserReturns(t *testing.T) {
	for name, accept := range map[string]func(c *club, l *Link, earlier unixms.Time) []byte{
		"release 0.7, or the phrase": func(_ *club, l *Link, _ unixms.Time) []byte { return l.Redeem(alice) },
		"a current device":           func(c *club, l *Link, _ unixms.Time) []byte { return redeemListing(l, laptop, c.now, laptop, tablet) },
		"a device with a clock ahead": func(c *club, l *Link, _ unixms.Time) []byte {
			return redeemListing(l, laptop, c.now.Add(day), laptop, tablet)
		},
		"a device that missed all removals": func(_ *club, l *Link, _ unixms.Time) []byte { return redeemListing(l, tablet, 0) },
		"a device that missed this removal": func(_ *club, l *Link, earlier unixms.Time) []byte {
			return redeemListing(l, tablet, earlier, phone, laptop, tablet)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCurrentClub(t)
			earlier := c.losePhone()
			change := accept(c, c.reinvite(0), earlier)
			c.want(nil, change)
			c.want(nil, change) // the answer was lost
			c.wantStewards(laptop, tablet)
			c.check(alice, fault.Denied)
			c.check(keeper, nil)
			c.want(fault.Denied, c.listing(Devices, phone).Sign(alice))
		})
	}
}

func TestLostDeviceCannotUseTheInvitationOfItsUser(t *testing.T) {
	c := newCurrentClub(t)
	c.losePhone()
	link := c.reinvite(0)
	for _, actor := range []private.SigningKey{alice, phone} {
		c.want(fault.Denied, redeemListing(link, actor, c.now, phone))
	}
	c.wantState(link, "valid")
}

func TestFirstAdmissionListsTheDevices(t *testing.T) {
	for _, at := range []unixms.Time{0, 1_700_000_000_000} {
		c := newCurrentClub(t)
		c.Roster = new(Roster) // as on a continued cluster
		link := c.inviteWith(InviteSteward, admin)
		c.want(fault.Denied, redeemListing(link, bob, at, bob))
		c.want(nil, redeemListing(link, alice, at, laptop))
		c.wantStewards(laptop)
	}
}

func TestNewInvitationEndsTheListAndKeeperOfAThief(t *testing.T) {
	for _, seized := range [][]private.SigningKey{{phone}, {phone, laptop}} {
		c := newCurrentClub(t)
		seizure := c.listing(Devices, seized...)
		seizure.Keeper = thief.Public()
		seizure.Time = c.now.Add(slack)
		c.want(nil, seizure.Sign(alice))
		c.want(nil, redeemListing(c.reinvite(0), alice, c.now.Add(-time.Minute), laptop))
		c.wantStewards(laptop)
		c.want(fault.Denied, c.listing(Reclaim, phone).Sign(thief))
		c.want(nil, c.listing(Devices, laptop).Sign(laptop))
		c.want(nil, c.listing(Reclaim, laptop).Sign(keeper))
	}
}

func TestAdminForgetsTheDevicesOfAUserWhoIsLockedOut(t *testing.T) {
	c := newCurrentClub(t)
	seizure := c.listing(Devices, phone)
	seizure.Keeper = thief.Public()
	c.want(nil, seizure.Sign(alice))
	c.want(nil, c.listing(Reclaim, phone).Sign(thief))
	c.want(fault.Denied, redeemListing(c.reinvite(0), laptop, c.now, laptop))
	c.want(nil, redeemListing(c.reinvite(ForgetDevices), alice, c.now, laptop))
	c.wantStewards(laptop)
	c.check(thief, fault.Unauthenticated)
}

// While a node of release 0.7 remains, every replica must reach the roster that it does.
func TestReturnForgetsDevicesUntilAllNodesAreUpgraded(t *testing.T) {
	c := newStewardedClub(t)
	c.losePhone()
	link := c.reinvite(ForgetDevices)
	if c.user(alice).RetiredAt == 0 {
		t.Error("the revocation has forgotten the devices")
	}
	c.want(fault.ErrVersion, redeemListing(link, laptop, c.now, laptop))
	c.want(nil, link.Redeem(alice))
	c.wantStewards(alice)
	if c.hasDevices() || len(c.devices) > 0 || c.Protocol() != directory.StewardProtocol {
		t.Errorf("got %+v, want no devices, in the format of release 0.7", c.Roster)
	}
}

func TestNodeCannotAlterTheDevicesOfAnAdmission(t *testing.T) {
	c := newCurrentClub(t)
	signed := redeemListing(c.reinvite(0), alice, c.now, laptop)
	for i := range signed {
		altered := slices.Clone(signed)
		altered[i] ^= 2
		if _, err := OpenChange(altered); !errors.Is(err, fault.Invalid) && !errors.Is(err, fault.Unauthenticated) {
			t.Fatalf("with byte %d altered: got %v, want a refusal", i, err)
		}
	}
}
