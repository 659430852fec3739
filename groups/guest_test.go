package groups

import (
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// each runs a test in groups of every form.
func eachForm(t *testing.T, f func(t *testing.T, form Form)) {
	for name, form := range map[string]Form{"shared": FormShared, "own keys": FormOwn, "public": FormPublic} {
		t.Run(name, func(t *testing.T) { f(t, form) })
	}
}

func TestGuestJoinsWithoutAnAdmin(t *testing.T) {
	testenv.Slow(t)
	eachForm(t, func(t *testing.T, form Form) {
		for name, before := range map[string]func(b *mailbox, alice, carol *user){
			"at once": func(_ *mailbox, _, _ *user) {},
			"after a removal": func(b *mailbox, alice, carol *user) {
				b.commit(t, alice, Change{Kind: KindRemove, Targets: target(alice, carol.id)})
			},
			"after generations and names": func(b *mailbox, alice, _ *user) {
				b.commit(t, alice, Change{Kind: KindRekey})
				b.commit(t, alice, Change{Kind: KindRekey})
				b.commit(t, alice, Change{Kind: KindInfo, Info: Info{Name: "x"}})
			},
		} {
			t.Run(name, func(t *testing.T) {
				b, alice := foundForm(t, 1, form)
				carol, bob := b.add(t, alice, 3), newUser(t, 2)
				in := b.invite(t, alice, bob.id, accountOf(4))
				if !in.Door || !in.Bound {
					t.Fatalf("got %+v, want an invitation of one account that lets in at once", in)
				}
				before(b, alice, carol)
				b.comeIn(t, bob, in)
				b.agree(t, alice, bob)
				if got := alice.Invited(); len(got) != 1 || got[0] != accountOf(4) {
					t.Errorf("%d are invited still, want the other one", len(got))
				}
				if _, err := b.try(newUser(t, 2), in); !errors.Is(err, fault.Exists) {
					t.Errorf("the same invitation again: got %v, want exists", err)
				}
				b.commit(t, alice, Change{Kind: KindRekey})
				b.agree(t, alice, bob)
				b.commit(t, alice, Change{Kind: KindRemove, Targets: target(alice, bob.id)})
				if _, err := b.try(newUser(t, 2), in); !errors.Is(err, fault.Stale) {
					t.Errorf("the same invitation after a removal: got %v, want no slot for it", err)
				}
			})
		}
	})
}

// TestInvitationOpensNothing: to whom it is not for, and to nobody once it is withdrawn, replaced or over.
func TestInvitationOpensNothing(t *testing.T) {
	eachForm(t, func(t *testing.T, form Form) {
		for name, end := range map[string]func(b *mailbox, alice *user, bob ident.AccountID){
			"withdrawn": func(b *mailbox, alice *user, bob ident.AccountID) {
				b.commit(t, alice, Change{Kind: KindRevokeInvite, Accounts: []ident.AccountID{bob}})
			},
			"replaced": func(b *mailbox, alice *user, bob ident.AccountID) { b.invite(t, alice, bob) },
			"over":     func(b *mailbox, _ *user, _ ident.AccountID) { b.now = b.now.Add(73 * time.Hour) },
		} {
			b, alice := foundForm(t, 1, form)
			bob := newUser(t, 2)
			in := b.invite(t, alice, bob.id)
			end(b, alice, bob.id)
			if _, err := b.try(bob, in); !errors.Is(err, fault.Denied) {
				t.Errorf("%s: got %v, want denied", name, err)
			}
			b.commit(t, alice, Change{Kind: KindRekey})
			if slot := b.slotFor(in.DoorKeys(bob.id, bob.keys)); name != "replaced" && slot != nil &&
				string(slot[:32]) == string(b.slots[len(b.slots)-1].Root[:]) {
				t.Errorf("%s: the next generation has a slot for it", name)
			}
		}
		b, alice := foundForm(t, 1, form)
		bob, carol, eve := newUser(t, 2), newUser(t, 3), newUser(t, 4)
		ch, seed, err := NewBoundInvite(rand.Reader, b.now.Add(time.Hour), 0,
			[]ident.AccountID{bob.id, carol.id})
		if err != nil {
			t.Fatal(err)
		}
		b.commit(t, alice, ch)
		of := func(id ident.AccountID) *Invitation {
			return invitation(t, alice, ch.Invite.Serial, GuestSeed(seed, id))
		}
		for name, who := range map[string]*user{"a stranger": eve, "another guest": carol} {
			if _, err := b.try(who, of(bob.id)); !errors.Is(err, fault.Denied) {
				t.Errorf("%s with Bob's invitation: got %v, want denied", name, err)
			}
		}
		// Who opens Bob's slot with Carol's invitation?
		ticket := of(carol.id).DoorKeys(carol.id, carol.keys)
		if _, err := Enter(b.now, testCluster, ticket, nil, b.log,
			b.slotFor(of(bob.id).DoorKeys(bob.id, bob.keys))); err == nil {
			t.Error("Carol opens Bob's slot")
		}
		if _, err := alice.Invitation(ch.Invite.Serial, private.Key{}); !errors.Is(err, fault.Invalid) {
			t.Errorf("an invitation of another seed: got %v, want invalid", err)
		}
	})
}

// TestMemberCannotUseAnothersInvitation: members know all of the state, and not what a guest was sent.
func TestMemberCannotUseAnothersInvitation(t *testing.T) {
	b, alice := found(t, 1)
	eve, bob := b.add(t, alice, 4), newUser(t, 2)
	in := b.invite(t, alice, bob.id)
	b.mustSync(t, eve)
	a := direct(newUser(t, 2))
	a.Serial, a.Replaces = in.Serial, 0
	for name, proof := range map[string][]byte{"none": nil, "her own": eve.sign.sign(labelEntry,
		entryBytes(b.group, in.Serial, a.Member))} {
		a.proof = proof
		if _, _, err := eve.core.next(&Change{Kind: KindJoin, Adds: []Addition{a}}, bob.id,
			1); !errors.Is(err, fault.Denied) {
			t.Errorf("a join with %s as proof: got %v, want denied", name, err)
		}
	}
	guest := eve.core.invites[0].For[0]
	b.commit(t, alice, Change{Kind: KindRemove, Targets: target(alice, eve.id)})
	last := len(b.log) - 1
	slot := b.slots[last].Find(locate(new(guestSlots(guest.Leaf)), 2, 0))
	if slot == nil {
		t.Fatal("there is no slot for Bob")
	}
	c, err := decodeCommit(b.log[last])
	if err != nil {
		t.Fatal(err)
	}
	keys := append([]leafKey{{number: doorLeaf, key: eve.core.invites[0].intake()}}, eve.leaves...)
	if _, err := eve.openSlot(c, Locator{}, slot, keys); !errors.Is(err, fault.Denied) {
		t.Errorf("who was removed opens the slot of an invitation: got %v, want denied", err)
	}
}

func TestNodesReceiveTheAdmissionList(t *testing.T) {
	b, alice := found(t, 1)
	bob, carol := accountOf(2), accountOf(3)
	ch, seed, err := NewBoundInvite(rand.Reader, b.now.Add(time.Hour), 0, []ident.AccountID{bob, carol})
	if err != nil {
		t.Fatal(err)
	}
	p, err := alice.Propose(rand.Reader, b.now, ch)
	if err != nil || len(p.Ops) != 2 || len(p.Slots) != 2 {
		t.Fatalf("got %+v, %v, want a delegation and a slot for each", p, err)
	}
	for i, id := range []ident.AccountID{bob, carol} {
		d := p.Ops[i].(envelope.Delegate)
		if g := guestOf(id, GuestSeed(seed, id)); d.Key != g.Sign || d.Rights != envelope.MayWrite ||
			d.Serial != envelope.Serial(2, uint8(i)) || d.NotAfter != ch.Invite.NotAfter {
			t.Errorf("got %+v for guest %d", d, i)
		}
	}
	b.store(p)
	b.mustSync(t, alice)
	p, err = alice.Propose(rand.Reader, b.now,
		Change{Kind: KindRevokeInvite, Accounts: []ident.AccountID{bob}})
	if err != nil || len(p.Ops) != 1 {
		t.Fatalf("got %+v, %v, want one revocation", p, err)
	}
	if op := p.Ops[0].(envelope.RevokeKeys); len(op.Keys) != 1 || op.Keys[0] != ch.Invite.For[0].Sign {
		t.Errorf("got %+v, want Bob's key revoked", op)
	}
}

// TestPlaceIsKeptForGuests: whoever is invited finds room, and every generation a slot for them.
func TestPlaceIsKeptForGuests(t *testing.T) {
	b, alice := found(t, 1)
	bob := newUser(t, 2)
	in, link := b.invite(t, alice, bob.id), b.invite(t, alice)
	full := alice.core.clone()
	for i := range MaxMembers - 2 {
		m := *alice.Member(alice.id)
		m.Account, m.Role = accountOf(1000+i), Plain
		full.members = append(full.members, m.seal())
	}
	alice.core = full
	if err := alice.CheckAdd(request(t, alice, link, newUser(t, 9)), b.now); !errors.Is(err, fault.Limited) {
		t.Errorf("by a link: got %v, want limited", err)
	}
	if err := alice.CheckAdd(request(t, alice, in, bob), b.now); err != nil {
		t.Errorf("by the invitation: got %v", err)
	}
}

// takeGuestHistory gives a guest that has entered the history slots of its invitation.
func (b *mailbox) takeGuestHistory(t *testing.T, u *user, in *Invitation) {
	t.Helper()
	ticket := in.DoorKeys(u.id, u.keys)
	i := u.SlotIndex() - 1
	var slots [][]byte
	for _, at := range u.HistorySlots(ticket, b.log[i]) {
		if slot := b.slots[i].Find(at); slot != nil {
			slots = append(slots, slot)
		}
	}
	if len(slots) > 0 {
		if err := u.TakeHistory(ticket, b.log[i], slots); err != nil {
			t.Fatal(err)
		}
	}
}

func TestGuestReadsTheHistoryOfItsInvitation(t *testing.T) {
	for name, rekey := range map[string]bool{"of its generation": false, "after another generation": true} {
		t.Run(name, func(t *testing.T) {
			b, alice := found(t, 1)
			first := say(t, b, alice, "of generation 1")
			b.commit(t, alice, Change{Kind: KindRekey})
			b.now = b.now.Add(24 * time.Hour)
			second := say(t, b, alice, "of generation 2")
			b.now = b.now.Add(24 * time.Hour)
			ins := map[uint16]*Invitation{}
			for _, days := range []uint16{0, 1, 7} {
				id := accountOf(10 + int(days))
				ch, seed, err := NewBoundInvite(rand.Reader, b.now.Add(time.Hour), days,
					[]ident.AccountID{id})
				if err != nil {
					t.Fatal(err)
				}
				b.commit(t, alice, ch)
				ins[days] = invitation(t, alice, ch.Invite.Serial, GuestSeed(seed, id))
			}
			if rekey {
				b.commit(t, alice, Change{Kind: KindRekey})
			}
			for days, in := range ins {
				u := newUser(t, 10+int(days))
				b.comeIn(t, u, in)
				b.takeGuestHistory(t, u, in)
				_, err1 := u.Open(first)
				_, err2 := u.Open(second)
				if (err1 == nil) != (days == 7) || (err2 == nil) != (days >= 1) {
					t.Errorf("with %d days: got %v and %v for messages of 2 days and 1 day ago", days, err1,
						err2)
				}
				b.agree(t, alice, u)
			}
		})
	}
}

// An admin that did not get the answer to its commit proposes the change again.
func TestCommittedInvitationIsNotProposedAgain(t *testing.T) {
	eachForm(t, func(t *testing.T, form Form) {
		b, alice := foundForm(t, 1, form)
		ch, _, err := NewBoundInvite(rand.Reader, b.now.Add(time.Hour), 0, []ident.AccountID{accountOf(2)})
		if err != nil {
			t.Fatal(err)
		}
		b.commit(t, alice, ch)
		if _, err := alice.Propose(rand.Reader, b.now, ch); !errors.Is(err, fault.Exists) {
			t.Errorf("got %v, want exists", err)
		}
	})
}
