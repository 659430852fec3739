package groups

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// doorLeaf is the leaf key number reserved for the key of a self-join invitation.
const doorLeaf = 0

// door reports whether an invitation lets anyone who holds it self-join.
func (c *core) door(in *Invite) bool { return c.form == FormPublic && !in.bound() }

// lets reports whether an invitation permits a self-join: by any holder of a public link, or by a guest of a
// bound invitation who proves possession of its key.
func (c *core) lets(in *Invite, a *Addition) bool {
	if g := in.guest(a.Member.Account); g != nil && !in.sharesKey() {
		return verify(g.Sign, a.proof, labelEntry, entryBytes(c.group, in.Serial, a.Member))
	}
	return c.door(in) && len(a.proof) == 0
}

// comeIn adds the author of a self-join commit.
func (c *core) comeIn(ch *Change, author ident.AccountID, at unixms.Time) error {
	if len(ch.Adds) != 1 || ch.Adds[0].Member.Account != author {
		return denied("the author of a join must be the new member")
	}
	a := ch.Adds[0]
	if c.member(author) != nil {
		return nothing("the account is already a member")
	}
	in, err := c.findInvite(a.Serial)
	if err != nil || !c.lets(in, &a) {
		return denied("the invitation was withdrawn or used, or is for other accounts")
	}
	a.ShareDays, a.Replaces, a.door = in.ShareDays, 0, true
	err = c.join(&a, at)
	if f := new(fault.Error); errors.As(err, &f) && f.Kind == fault.Exists {
		return denied("%s", f.Detail)
	}
	return err
}

// doorSlots derives the secret that locates a public link's slots from its invitation's intake seed.
func doorSlots(intake secret) secret { return derive(intake.b[:], nil, labelDoorSlot) }

// entrance is a self-join recipient: the key that its slots are encrypted to and the secret that locates
// them.
type entrance struct {
	leaf []byte
	slot secret
	days uint16 // of history
	in   *Invite
}

// entrances returns an invitation's entrances: one for a public link, or one for each guest.
func (c *core) entrances(in *Invite) (out []entrance) {
	if c.door(in) {
		key := in.intake()
		return []entrance{{leaf: key.box().PublicKey().Bytes(), slot: doorSlots(secretOf(in.Intake)), in: in}}
	}
	for i := range in.keyedGuests() {
		g := &in.For[i]
		out = append(out, entrance{leaf: g.Leaf, slot: guestSlots(g.Leaf), days: in.ShareDays, in: in})
	}
	return out
}

// guestSlots returns the secret that locates a guest's slots. Members can compute it; nodes cannot.
func guestSlots(leaf []byte) secret { return derive(leaf, nil, labelDoorSlot) }

// openEntrances returns the entrances of unexpired invitations, which get slots in a new generation.
func (c *core) openEntrances(at unixms.Time) (out []entrance) {
	for i := range c.invites {
		if in := &c.invites[i]; at <= in.NotAfter {
			out = append(out, c.entrances(in)...)
		}
	}
	return out
}

// DoorKeys returns the entry keys for a self-join with an invitation and newly generated keys. It uses the
// invitation's key slots: that of the newest generation, or of the commit that opened the invitation.
func (i *Invitation) DoorKeys(self ident.AccountID, k *Keys) *EntryKeys {
	t := &EntryKeys{group: i.Group, self: self, sign: k.sign, from: i.Generation, opened: i.HeadIndex}
	key := guestLeaf(i.seed)
	if i.Bound {
		t.slot = guestSlots(key.box().PublicKey().Bytes())
	} else {
		intake := derive(i.seed.b[:], nil, labelDoor)
		key, t.slot = derive(intake.b[:], nil, labelIntake), doorSlots(intake)
	}
	t.leaves = []leafKey{{number: doorLeaf, key: key}, {number: 1, key: k.leaf}}
	return t
}

// InvitedSlot returns the locator of the slot that was created with the invitation of DoorKeys, or false for
// other entry keys. The slot can be fetched before the log; Locator reveals whether a newer one replaces it.
func (t *EntryKeys) InvitedSlot() (at Locator, ok bool) {
	return locate(&t.slot, t.from, t.opened), t.byDoor()
}

// byDoor reports whether t is for a self-join.
func (t *EntryKeys) byDoor() bool { return byDoor(t.leaves) }

// byDoor reports whether leaves includes a self-join invitation's key, and so the grant came from its slot.
func byDoor(leaves []leafKey) bool { return len(leaves) > 0 && leaves[0].number == doorLeaf }

// ownLeaves returns leaves without a self-join invitation's key.
func ownLeaves(leaves []leafKey) []leafKey {
	if byDoor(leaves) {
		return leaves[1:]
	}
	return leaves
}

// Join makes the commit of a self-join, and returns the seed of the key that must store it: the write key, or
// that of a bound invitation. t holds the DoorKeys of in, log the whole log, and slot the invitation's key
// slot of the newest generation. The proposal's Ops follow the commit in its request. Once it is stored, call
// Enter with the same t and slot.
//
// Errors: Denied (the account is banned; the invitation has expired, is used up, withdrawn, for others or
// older than the account's removal; or the slot is another's), Exists (already a member, perhaps from an
// earlier attempt: call Enter), Limited (the group is full), Stale (the log is shorter than the inviter's, or
// the slot is of an earlier generation), Unavailable (an admin must commit first), and Corrupt,
// Unauthenticated and Invalid as for Enter.
func (sh *Shared) Join(rng io.Reader, now time.Time, cluster ident.ClusterID, t *EntryKeys, in *Invitation,
	credential []byte,
	log [][]byte, slot []byte) (*Proposal, private.Key, error) {
	p, write, err := sh.join(rng, now, cluster, t, in, credential, log, slot)
	if err == nil && in.Bound {
		return p, in.RequestSigner(), nil
	}
	return p, write.key(), err
}

// A MemberError is the error of kind Exists that Join returns to a member.
type MemberError struct {
	Joined uint64 // the index of the commit that admitted it
	cause  error
}

func (e *MemberError) Error() string { return e.cause.Error() }

// Unwrap returns the error that carries the kind.
func (e *MemberError) Unwrap() error { return e.cause }

func (sh *Shared) join(rng io.Reader, now time.Time, cluster ident.ClusterID, t *EntryKeys, in *Invitation,
	credential []byte, log [][]byte, slot []byte) (*Proposal, secret, error) {
	none := secret{}
	if in == nil || !t.byDoor() || t.index != 0 || len(credential) > MaxCredential {
		return nil, none, fault.New(fault.Invalid, "join group",
			"a self-join needs a suitable invitation, its entry keys, and a credential of at most %d bytes",
			MaxCredential)
	}
	mailbox, err := account.GroupMailboxOf(t.group, cluster)
	if err != nil {
		return nil, none, err
	}
	s := newState(place{t.group, mailbox}, t.self, t.sign, nil)
	s.shared = sh
	commits, err := s.readLog(log)
	if err != nil {
		return nil, none, err
	}
	if err := t.checkHeads(in, commits); err != nil {
		return nil, none, err
	}
	o, at, err := t.find(&s.place, commits, slot)
	if err != nil {
		return nil, none, err
	}
	end := commits[len(commits)-1]
	if end.Generation != o.g {
		return nil, none, &fault.Error{Kind: fault.Stale, Op: "join group",
			Detail: "the slot is of an earlier generation", Head: end.Index}
	}
	r, err := s.replayTo(commits, at, o, func(_ *core, i int) bool { return i == len(commits)-1 })
	if err != nil {
		return nil, none, err
	}
	if err := r.checkSlot(o); err != nil {
		return nil, none, err
	}
	p, err := s.letIn(rng, now, end, r.last.core, o.grant, in, t.leaves[1], credential)
	if m := r.last.core.member(t.self); m != nil && fault.KindOf(err) == fault.Exists {
		err = &MemberError{Joined: m.Joined, cause: err}
	}
	return p, o.write(), err
}

// letIn builds this account's self-join commit on head.
func (s *State) letIn(rng io.Reader, now time.Time, head *commit, c *core, g *grant, in *Invitation,
	leaf leafKey, credential []byte) (*Proposal, error) {
	m := &Member{Account: s.self, Sign: s.sign.public(), Leaf: leaf.key.box().PublicKey().Bytes(),
		LeafNumber: 1, Credential: slices.Clone(credential)}
	a := Addition{Member: m, Serial: in.Serial}
	if in.Bound {
		key := secretOf(in.RequestSigner())
		a.proof = key.sign(labelEntry, entryBytes(s.group, in.Serial, m))
	}
	ch := &Change{Kind: KindJoin, Adds: []Addition{a}}
	next, _, err := c.next(ch, s.self, unixms.Of(now))
	if err != nil {
		return nil, err
	}
	h := head.CommitHeader
	h.Index, h.PrevHash, h.Kind, h.SlotsRoot = next.index, head.hash, KindJoin, [32]byte{}
	write := g.write()
	defer write.wipe()
	p := &content{author: s.self, at: unixms.Of(now), change: ch.encode(), state: next.digest()}
	cm, err := s.sealCommit(rng, h, p, &g.all, &s.sign,
		func(b []byte) [64]byte { return [64]byte(write.sign("", b)) })
	if err != nil {
		return nil, err
	}
	out := &Proposal{Commit: cm.Encode(), Admin: h.Admin}
	if c.form != FormShared {
		out.Ops = []envelope.Op{ownKey(m.Sign, next, 0)}
	}
	return out, nil
}

// ownKey returns the delegation that lets a member store with its signing key after the commit that led to c.
func ownKey(sign [32]byte, c *core, place int) envelope.Delegate {
	return envelope.Delegate{
		Serial: envelope.Serial(c.index, uint8(place)), Key: sign, Rights: envelope.MayWrite,
		Namespaces: []envelope.Namespace{envelope.GroupMail, envelope.GroupLeaves}, Generation: c.gen,
	}
}
