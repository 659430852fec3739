package admission

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

func key(n byte) private.SigningKey { return private.KeyOf([32]byte{n}).Signing() }

var admin, alice, bob, carol = key(1), key(2), key(3), key(4)

// club is a roster with the cluster that it belongs to.
type club struct {
	*Roster
	t        testing.TB
	file     *directory.ClusterFile
	params   directory.Params
	protocol directory.Protocol
	now      unixms.Time
	rng      *rand.ChaCha8
}

// newClub returns a cluster that Alice has entered, and whose users may have two unused invitations.
func newClub(t testing.TB) *club {
	c := &club{Roster: new(Roster), t: t, protocol: directory.DevicesProtocol, now: 1_800_000_000_000,
		rng:    rand.NewChaCha8([32]byte{}),
		params: directory.Params{Options: directory.GrowingOptions().InviteOnlyFromTheStart()},
		file: &directory.ClusterFile{ID: ident.ClusterID{9}, AdminKey: admin.Public(),
			Bootstrap: []directory.Bootstrap{{ClientAddrs: []string{"a.test:7700"}}}}}
	c.set("user-invites", 2)
	c.want(nil, c.invite(admin, 1, nil).Redeem(alice))
	return c
}

func (c *club) set(limit string, n uint64) {
	if err := directory.FindLimit(limit).Set(&c.params, n); err != nil {
		c.t.Fatal(err)
	}
}

// want applies a signed change, and checks the kind of its error and that the earlier roster is intact.
func (c *club) want(kind error, signed []byte) {
	c.t.Helper()
	old, before := c.Roster, c.Encode()
	change, err := OpenChange(signed)
	if err == nil {
		var next *Roster
		if next, err = c.Apply(change, c.file.Admins(nil), c.params, c.protocol, c.now); err == nil {
			c.Roster = next
		}
	}
	if !errors.Is(err, kind) {
		c.t.Fatalf("got %v, want %v", err, kind)
	}
	if !bytes.Equal(old.Encode(), before) {
		c.t.Fatal("Apply modified its receiver")
	}
	if c.Roster != old {
		checkDelta(c.t, old, c.Roster)
	}
}

func (c *club) invite(by private.SigningKey, uses uint16, kind error) *Link {
	c.t.Helper()
	link, change, err := NewLink(c.rng, c.file.Link(), "label", uses, c.now.Add(DefaultLife))
	if err != nil {
		c.t.Fatal(err)
	}
	c.want(kind, change.Sign(by))
	return link
}

func (c *club) change(verb Verb, subject private.SigningKey, at unixms.Time) Change {
	return Change{Verb: verb, Cluster: c.file.ID, Subject: subject.Public(), Time: at, Text: "why"}
}

func (c *club) check(user private.SigningKey, kind error) {
	c.t.Helper()
	if err := c.Check(c.now, user.Public()); !errors.Is(err, kind) {
		c.t.Fatalf("check: got %v, want %v", err, kind)
	}
}

func TestInvitationAdmitsItsUsesUntilItEnds(t *testing.T) {
	c := newClub(t)
	once, withdrawn, late := c.invite(admin, 1, nil), c.invite(admin, 5, nil), c.invite(admin, 5, nil)
	c.check(bob, fault.Unauthenticated)
	c.want(nil, once.Redeem(bob))
	c.want(nil, once.Redeem(bob)) // the answer was lost
	c.check(bob, nil)
	c.want(fault.Denied, once.Redeem(carol))
	c.want(nil, c.change(Withdraw, withdrawn.Secret.Signing(), 0).Sign(admin))
	c.want(fault.Denied, withdrawn.Redeem(carol))
	c.now = c.now.Add(DefaultLife)
	c.want(fault.Denied, late.Redeem(carol))
	c.want(fault.Denied, (&Link{Cluster: c.file.Link(), Secret: carol.Seed()}).Redeem(carol))
	c.want(fault.Unauthenticated, c.change(Register, carol, 0).Sign(carol))
	c.check(carol, fault.Unauthenticated)
}

func TestNodeCannotReuseRelayedRequests(t *testing.T) {
	c := newClub(t)
	link := c.invite(admin, 5, nil)
	stolen := c.change(Redeem, link.Secret.Signing(), 0)
	stolen.Text = ""
	relayed := link.Redeem(bob)
	c.want(fault.Unauthenticated, append(stolen.Sign(carol), relayed[len(relayed)-64:]...))
	c.want(fault.Invalid, stolen.Sign(carol))

	pass := Pass(alice, ident.NodeID{1})
	if keys := OpenPasses(pass, ident.NodeID{1}); len(keys) != 1 || keys[0] != alice.Public() {
		t.Errorf("at its guard: got %x, want Alice", keys)
	}
	if OpenPasses(pass, ident.NodeID{2}) != nil || OpenPasses(append(Pass(bob, ident.NodeID{2}), pass...),
		ident.NodeID{2}) != nil {
		t.Error("a pass is valid at another guard")
	}
}

func TestOnlyTheAdminRevokesAndReadmits(t *testing.T) {
	c := newClub(t)
	earlier, unused := c.invite(admin, 1, nil), c.invite(alice, 1, nil)
	c.want(nil, c.invite(alice, 1, nil).Redeem(bob))
	device := key(5)
	c.want(nil, c.change(Sponsor, device, c.now.Add(GuestLife)).Sign(alice))
	c.check(device, nil)

	revoke := c.change(Revoke, alice, c.now)
	c.want(fault.Denied, revoke.Sign(bob))
	foreign := revoke
	foreign.Cluster[0]++
	c.want(fault.Denied, foreign.Sign(admin))
	c.want(nil, revoke.Sign(admin))
	c.check(alice, fault.Denied)
	c.check(device, fault.Denied)
	c.want(fault.Denied, unused.Redeem(carol))
	c.want(fault.Denied, c.change(Leave, alice, 0).Sign(alice))

	c.now = c.now.Add(time.Minute)
	c.want(fault.Denied, earlier.Redeem(alice))
	c.want(fault.Denied, c.invite(bob, 1, nil).Redeem(alice))
	c.want(nil, c.invite(admin, 1, nil).Redeem(alice))
	c.want(fault.NotFound, revoke.Sign(admin)) // replayed
	c.check(alice, nil)
}

// Nodes adopt the roster with the highest serial.
func TestChangeAfterARollbackOutranksTheLostOnes(t *testing.T) {
	const before, after = 1_800_000_000_000, 1_800_000_060_000
	image := new(Roster).Renewed(before)
	lost := image.Renewed(before).Renewed(before + 1)
	if next := image.Renewed(after); lost.Serial <= image.Serial || next.Serial <= lost.Serial {
		t.Errorf("got serials %d, %d and %d, want them to rise", image.Serial, lost.Serial, next.Serial)
	}
}

func TestUserStaysWithinTheAllowance(t *testing.T) {
	c := newClub(t)
	c.invite(bob, 1, fault.Unauthenticated)
	c.invite(alice, 3, fault.Limited)
	link := c.invite(alice, 2, nil)
	c.invite(alice, 1, fault.Limited)
	c.set("user-invites", 0)
	c.want(fault.Denied, link.Redeem(bob))

	for i := range byte(guestsPerUser) {
		c.want(nil, c.change(Sponsor, key(10+i), c.now.Add(GuestLife)).Sign(alice))
	}
	c.want(fault.Limited, c.change(Sponsor, bob, c.now.Add(GuestLife)).Sign(alice))
	c.want(fault.Unauthenticated, c.change(Sponsor, bob, c.now.Add(GuestLife)).Sign(key(10)))
	c.now = c.now.Add(GuestLife)
	c.check(key(10), fault.Unauthenticated)
}

func TestLinkSurvivesAChatButNoDamage(t *testing.T) {
	link := newClub(t).invite(admin, 1, nil)
	text := link.Text()
	for _, pasted := range []string{" " + text + "\r\n", "<" + text + ">", `"` + text + `"`, "\ufeff" + text,
		text[:70] + "\n  " + text[70:]} {
		if got, err := ParseLink(pasted); err != nil || got.Text() != text {
			t.Errorf("%q: got %v, want the link", pasted, err)
		}
	}
	for n := range len(text) {
		if _, err := ParseLink(text[:n]); !errors.Is(err, fault.Invalid) {
			t.Errorf("first %d characters: got %v, want invalid", n, err)
		} else if n > 40 && strings.Contains(err.Error(), text[20:40]) {
			t.Fatalf("the error shows the secret: %v", err)
		}
	}
}

func FuzzChange(f *testing.F) {
	c := newClub(f)
	f.Add(c.invite(admin, 1, nil).Redeem(bob))
	f.Add(c.change(Revoke, alice, c.now).Sign(admin))
	f.Add(c.listing(Devices, phone, laptop).Sign(alice))
	f.Fuzz(func(t *testing.T, p []byte) {
		if change, err := OpenChange(p); err == nil && !bytes.HasPrefix(p, change.body()) {
			t.Errorf("%x is not the encoding of %+v", p, change)
		}
	})
}

func FuzzRoster(f *testing.F) {
	c := newClub(f)
	c.want(nil, c.change(Sponsor, bob, c.now.Add(GuestLife)).Sign(alice))
	if _, err := DecodeRoster(c.Encode()); err != nil {
		f.Fatal(err)
	}
	f.Add(c.Encode())
	c.want(nil, c.listing(Devices, phone, laptop).Sign(alice))
	f.Add(c.Encode())
	f.Fuzz(func(t *testing.T, p []byte) {
		if r, err := DecodeRoster(p); err == nil && !bytes.Equal(r.Encode(), p) {
			t.Errorf("%x is encoded again as %x", p, r.Encode())
		}
	})
}

func FuzzLink(f *testing.F) {
	link := newClub(f).invite(alice, 1, nil)
	link.Token = Token(alice, Change{})
	body, err := directory.LinkBody("", linkPrefix, link.Text())
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte(body))
	f.Fuzz(func(t *testing.T, body []byte) {
		text := directory.LinkText(linkPrefix, body) // with a valid checksum
		if l, err := ParseLink(text); err == nil && l.Text() != text {
			t.Errorf("%s is encoded again as %s", text, l.Text())
		}
	})
}
