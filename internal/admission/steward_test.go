package admission

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// newStewardedClub returns a club of the steward Alice, Bob and Carol.
func newStewardedClub(t testing.TB) *club {
	c := newClub(t)
	c.protocol = directory.StewardProtocol
	c.set("user-invites", 0)
	flyer := c.invite(admin, 5, nil)
	c.want(nil, flyer.Redeem(bob))
	c.want(nil, flyer.Redeem(carol))
	c.want(nil, c.appoint(alice, true))
	return c
}

func (c *club) entryOf(k private.SigningKey) Entry {
	u, err := c.Roster.user(k.Public())
	if err != nil {
		c.t.Fatal(err)
	}
	return u.entry()
}

func (c *club) appoint(k private.SigningKey, steward bool) []byte {
	u, _ := c.Roster.user(k.Public())
	change := AppointUser(u, steward, c.now)
	change.Cluster = c.file.ID
	return change.Sign(admin)
}

// orderFor returns Alice's unsigned order about an entry.
func (c *club) orderFor(verb Verb, e Entry) Change {
	change, _ := e.Order(verb, alice.Public(), &directory.Directory{Cluster: c.file.ID, Params: c.params}, c.now)
	return change
}

// give gives an order of Alice, checks the entry that she expects, and returns the signed order.
func (c *club) give(kind error, verb Verb, about private.SigningKey) []byte {
	c.t.Helper()
	change, expected := c.entryOf(about).Order(verb, alice.Public(), &directory.Directory{Cluster: c.file.ID, Params: c.params}, c.now)
	signed := change.Sign(alice)
	c.want(kind, signed)
	if got := c.entryOf(about); kind == nil && got != expected {
		c.t.Fatalf("after verb %d: got %+v, want %+v", verb, got, expected)
	}
	return signed
}

func (c *club) reversal(o Order) []byte {
	return Change{Verb: Reverse, Cluster: c.file.ID, Subject: o.Key}.Sign(admin)
}

func (c *club) revocation(k private.SigningKey) []byte {
	return c.change(Revoke, k, c.entryOf(k).JoinedAt).Sign(admin)
}

func TestStewardsRemovalCanBeUndoneAndTheAdminsCannot(t *testing.T) {
	c := newStewardedClub(t)
	c.give(nil, Allow, bob)
	bobs := c.invite(bob, 1, nil)
	c.give(nil, Remove, bob)
	c.check(bob, fault.Denied)
	c.want(fault.Denied, bobs.Redeem(key(9)))
	c.want(fault.Denied, c.invite(alice, 1, nil).Redeem(bob))
	c.give(nil, Readmit, bob)
	c.check(bob, nil)
	c.give(nil, Forbid, bob)
	c.invite(bob, 1, fault.Denied)

	c.give(nil, Remove, bob)
	c.want(nil, c.revocation(bob))
	c.want(nil, c.revocation(carol))
	for _, k := range []private.SigningKey{bob, carol} {
		c.give(fault.Invalid, Readmit, k)
		c.give(fault.Invalid, Remove, k) // which would make it undoable
		c.check(k, fault.Denied)
	}
}

func TestStewardHasNoOtherPower(t *testing.T) {
	c := newStewardedClub(t)
	c.give(nil, Remove, carol)
	c.want(nil, c.appoint(bob, true))
	for _, verb := range []Verb{Remove, Allow, Forbid} {
		c.give(fault.Invalid, verb, bob)
		c.give(fault.Invalid, verb, alice)
	}
	for _, verb := range adminVerbs {
		c.want(fault.Denied, Change{Verb: verb, Cluster: c.file.ID, Subject: c.Orders[0].Key, Time: c.now, Uses: 1}.Sign(alice))
	}
	c.want(fault.Invalid, c.appoint(carol, true))
}

func TestOnlyAStewardsCurrentDevicesGiveOrders(t *testing.T) {
	phone, laptop := key(20), key(21)
	list := func(c *club, at time.Duration, keys ...Key) Change {
		return Change{Verb: Devices, Cluster: c.file.ID, Subject: alice.Public(), Time: c.now.Add(at), Keys: keys}
	}
	ends := map[string]func(*club){
		"dismissal":  func(c *club) { c.want(nil, c.appoint(alice, false)) },
		"revocation": func(c *club) { c.want(nil, c.revocation(alice)) },
		"return after a revocation": func(c *club) {
			c.want(nil, c.revocation(alice))
			c.now++
			c.want(nil, c.invite(admin, 1, nil).Redeem(alice))
		},
		"removal of the device": func(c *club) { c.want(nil, list(c, 0, laptop.Public()).Sign(alice)) },
		"opening":               func(c *club) { c.set("invite-only", 0) },
	}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			c := newStewardedClub(t)
			end(c)
			c.give(fault.Denied, Remove, bob)
			c.want(fault.Unauthenticated, c.orderFor(Remove, c.entryOf(bob)).Sign(phone))
			c.want(fault.Unauthenticated, c.orderFor(Remove, c.entryOf(bob)).Sign(carol))
		})
	}

	c := newStewardedClub(t)
	c.want(nil, list(c, 0, phone.Public(), laptop.Public()).Sign(alice))
	// Bob knows the laptop's key, as any contact does.
	c.want(nil, Change{Verb: Devices, Cluster: c.file.ID, Subject: bob.Public(), Time: c.now, Keys: []Key{laptop.Public()}}.Sign(bob))
	c.want(nil, c.orderFor(Allow, c.entryOf(bob)).Sign(laptop))
	// The thief of the phone postdates a list. The laptop must not believe that it has removed the phone.
	c.want(nil, list(c, 10*time.Minute, phone.Public(), laptop.Public()).Sign(phone))
	c.want(fault.Denied, list(c, time.Second, laptop.Public()).Sign(laptop))
	c.want(nil, list(c, time.Second, phone.Public(), laptop.Public()).Sign(laptop))
}

func TestTenOrdersADay(t *testing.T) {
	c := newStewardedClub(t)
	began := c.now
	for range OrdersPerDay / 2 {
		c.give(nil, Allow, bob)
		c.give(nil, Allow, bob) // it changes nothing, and does not count
		c.give(nil, Forbid, bob)
		c.now = c.now.Add(time.Hour)
	}
	c.give(fault.Limited, Remove, bob)
	c.want(nil, c.reversal(c.Orders[9]))
	c.want(fault.Denied, Change{Verb: Leave, Cluster: c.file.ID}.Sign(alice))
	c.now = began.Add(day) - 1
	c.give(fault.Limited, Remove, bob)
	c.now++
	if left := c.OrdersLeft(alice.Public(), c.now); left != 2 {
		t.Errorf("got %d orders left, want 2", left)
	}
	c.give(nil, Remove, bob)

	for len(c.Orders) < maxOrders || c.Orders[0].At == began {
		c.now = c.now.Add(day)
		c.give(nil, Readmit, bob)
		c.give(nil, Remove, bob)
	}
	if r, err := DecodeRoster(c.Encode()); err != nil || len(r.Orders) != maxOrders || !bytes.Equal(r.Encode(), c.Encode()) {
		t.Errorf("got %v, want the same roster with %d orders", err, maxOrders)
	}
}

func TestCapturedOrderCannotBeReplayed(t *testing.T) {
	c := newStewardedClub(t)
	backup := c.Roster
	withheld := c.orderFor(Remove, c.entryOf(bob)).Sign(alice)
	c.now++
	captured := c.give(nil, Remove, bob)
	c.want(nil, captured) // the answer was lost
	idle := c.give(nil, Remove, bob)
	c.give(nil, Readmit, bob)
	c.want(nil, captured)
	c.want(fault.Invalid, withheld)
	c.want(fault.Invalid, idle)
	c.check(bob, nil)

	c.Roster = backup
	c.params.SetRestoredAt(c.now)
	c.want(fault.Invalid, captured)
	c.params.SetRestoredAt(0) // a copy of the nodes' disks was put back
	c.now = c.now.Add(slack) + 1
	c.want(fault.Invalid, captured)
	c.check(bob, nil)

	appointment := c.appoint(bob, true)
	c.want(nil, appointment)
	c.want(nil, c.appoint(bob, false))
	c.want(fault.Invalid, appointment)
	c.Roster = backup
	c.params.SetRestoredAt(c.now)
	c.want(fault.Invalid, appointment)
}

func TestNodeThatShowsAFalseEntryGetsNoOrder(t *testing.T) {
	c := newStewardedClub(t)
	for _, falsify := range []func(*Entry){
		func(e *Entry) { e.Label = "troll" },
		func(e *Entry) { e.InvitedBy = carol.Public() },
		func(e *Entry) { e.JoinedAt++ },
	} {
		e := c.entryOf(bob)
		falsify(&e)
		c.want(fault.Invalid, c.orderFor(Remove, e).Sign(alice))
	}
	signed := c.orderFor(Allow, c.entryOf(bob)).Sign(alice)
	for i := range signed {
		altered := slices.Clone(signed)
		altered[i] ^= 2
		if _, err := OpenChange(altered); err == nil {
			t.Fatalf("an order with byte %d altered is accepted", i)
		}
	}
}

func TestAdminReversesOrders(t *testing.T) {
	c := newStewardedClub(t)
	c.give(nil, Remove, bob)
	c.give(nil, Allow, carol)
	c.give(nil, Remove, carol)
	c.give(nil, Readmit, carol)
	c.want(nil, c.appoint(alice, false))
	for _, o := range slices.Backward(c.Orders) {
		c.want(nil, c.reversal(o))
	}
	c.want(nil, c.reversal(c.Orders[3])) // a replay
	c.check(bob, nil)
	c.check(carol, nil)
	c.invite(carol, 1, fault.Denied)

	c.want(nil, c.appoint(alice, true))
	c.give(nil, Remove, bob)
	c.want(nil, c.revocation(bob))
	c.want(nil, c.reversal(c.Orders[4]))
	c.check(bob, fault.Denied)
	c.want(fault.NotFound, c.reversal(Order{}))
}

func TestStewardsAreOffUntilAllNodesHaveThem(t *testing.T) {
	c := newClub(t)
	c.protocol = directory.StewardProtocol - 1
	before := c.Roster
	c.want(fault.ErrVersion, c.appoint(alice, true))
	c.give(fault.ErrVersion, Allow, alice)
	c.protocol++
	c.invite(admin, 1, nil)
	if delta := before.Delta(c.Roster); c.Stewarded || delta[0] != invitersVersion {
		t.Errorf("got a delta of version %d, which release 0.6 cannot read", delta[0])
	}
	c.want(nil, c.appoint(alice, true))
	c.want(nil, c.appoint(alice, false))
	if r, err := DecodeRoster(c.Encode()); err != nil || !r.Stewarded {
		t.Errorf("got %+v, %v; want a roster that keeps earlier nodes out", r, err)
	}
}

func TestOnlyAStewardsInvitationHasACommitment(t *testing.T) {
	c := newStewardedClub(t)
	c.give(nil, Allow, bob)
	ask := func(by private.SigningKey, kind error) *Link {
		link, change, _ := NewLink(c.rng, c.file.Link(), "", 1, c.now.Add(day))
		link.Inviter = ident.AccountID{ident.AccountType, 1}
		change.Verb, change.Steward, change.Digest = InviteAsking, by.Public(), link.Commitment()
		c.want(kind, change.Sign(by))
		change.Subject = link.Asking()
		link.Token = Token(by, change)
		return link
	}
	ask(bob, fault.Denied)
	link := ask(alice, nil)
	if !link.AsksPseudonym() || !link.Admits() {
		t.Error("the link does not both ask and admit")
	}
	dave := key(9)
	c.want(nil, link.Redeem(dave))
	if s, err := c.StandingOf(c.params, dave.Public()); err != nil || s.Commitment != link.Commitment() {
		t.Errorf("got %+v, %v; want the link's commitment", s, err)
	}
	forged := *link
	forged.Inviter[1]++
	if forged.Commitment() == link.Commitment() {
		t.Error("the commitment fits another inviter")
	}
	c.want(nil, c.appoint(alice, false))
	if s, _ := c.StandingOf(c.params, dave.Public()); s.Commitment != [32]byte{} {
		t.Error("the invitation of a former steward is confirmed")
	}
}

func TestPseudonymIsProvenBetweenTwoAccountsOnly(t *testing.T) {
	cluster, from, to, other := ident.ClusterID{1}, ident.AccountID{2}, ident.AccountID{3}, ident.AccountID{4}
	proof := ProvePseudonym(bob, cluster, from, to)
	if k, ok := OpenPseudonym(proof, cluster, from, to); !ok || k != bob.Public() {
		t.Fatalf("got %v, %v; want Bob's key", k, ok)
	}
	_, stolen := OpenPseudonym(proof, cluster, other, to)
	_, passedOn := OpenPseudonym(proof, cluster, from, other)
	_, elsewhere := OpenPseudonym(proof, ident.ClusterID{5}, from, to)
	_, short := OpenPseudonym(proof[:40], cluster, from, to)
	_, asPass := OpenPseudonym(Pass(bob, ident.NodeID{}), cluster, from, to)
	if stolen || passedOn || elsewhere || short || asPass || OpenPasses(proof, ident.NodeID{}) != nil {
		t.Errorf("accepted: stolen %v, passed on %v, elsewhere %v, short %v, a pass %v, or it is a pass", stolen, passedOn, elsewhere, short, asPass)
	}
}

func TestPagesListEachUserOnce(t *testing.T) {
	var r Roster
	for i := range 2 * PageEntries {
		r.Users = append(r.Users, User{Key: Key{1, byte(i >> 8), byte(i)}, Label: string(bytes.Repeat([]byte("x"), MaxText))})
	}
	var all []Entry
	for _, want := range []int{PageEntries, 2 * PageEntries, 2 * PageEntries} {
		var after Key
		if len(all) > 0 {
			after = all[len(all)-1].Key
		}
		page := r.Page(after)
		var err error
		if all, err = AppendPage(all, page); err != nil || len(all) != want || len(page) > MaxPage {
			t.Fatalf("got %d entries after %d bytes, %v; want %d", len(all), len(page), err, want)
		}
	}
	if _, err := AppendPage(all, r.Page(Key{})); !errors.Is(err, fault.Invalid) {
		t.Errorf("a repeated page: got %v, want Invalid", err)
	}
}

func FuzzAppendPage(f *testing.F) {
	f.Add(newStewardedClub(f).Page(Key{}))
	f.Fuzz(func(t *testing.T, page []byte) {
		entries, err := AppendPage(nil, page)
		if err == nil && len(LabelsOf(entries)) != len(entries) {
			t.Errorf("%d entries have %d labels", len(entries), len(LabelsOf(entries)))
		}
	})
}

func TestDismissedStewardCannotReuseHerInvitation(t *testing.T) {
	c := newStewardedClub(t)
	link, change, _ := NewLink(c.rng, c.file.Link(), "founder", 1, c.now.Add(DefaultLife))
	change.Verb = InviteSteward
	c.want(nil, change.Sign(admin))
	c.want(nil, link.Redeem(key(30)))
	c.want(nil, c.appoint(key(30), false))
	c.want(nil, Change{Verb: Leave, Cluster: c.file.ID}.Sign(key(30)))
	c.want(fault.Denied, link.Redeem(key(31)))
}

func TestInviteesIncludeThoseWhomAStewardCanReadmit(t *testing.T) {
	c := newStewardedClub(t)
	c.give(nil, Allow, bob)
	c.want(nil, c.invite(bob, 1, nil).Redeem(key(30)))
	c.give(nil, Remove, key(30))
	if got := c.Invitees(bob.Public()); len(got) != 1 {
		t.Errorf("got %d invitees, want the removed one", len(got))
	}
}

func TestReversalLeavesLaterDecisionsOfTheAdmin(t *testing.T) {
	c := newStewardedClub(t)
	c.give(nil, Remove, bob)
	c.give(nil, Readmit, bob)
	c.want(nil, c.appoint(bob, true))
	c.want(nil, c.reversal(c.Orders[1]))
	if e := c.entryOf(bob); !e.Steward || e.Revoked {
		t.Errorf("got %+v, want a steward", e)
	}
	c.want(nil, c.revocation(bob))
	c.want(nil, c.reversal(c.Orders[0]))
	if e := c.entryOf(bob); !e.Revoked || !c.Orders[0].Reversed {
		t.Errorf("got %+v and %+v, want a revoked user and a reversed order", e, c.Orders[0])
	}
}
