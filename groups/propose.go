package groups

import (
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

// Slot is a member's encrypted keys for a commit. It is stored under its locator as envelope.SlotBody of the
// proposal's root and the sealed bytes.
type Slot = envelope.Slot

// Proposal is a commit that is ready to be stored after its slots. It has no effect until it is in the log;
// its author then applies it with Apply like everyone else.
type Proposal struct {
	Commit []byte
	Slots  []Slot // by locator
	Root   [32]byte
	Admin  [32]byte      // public half of the admin key from this commit on
	Ops    []envelope.Op // follow the commit in its request
	// OpensToday means that a newcomer gets today's key, and with it messages that its history does not include. To prevent
	// that, commit a KindRekey first.
	OpensToday bool
	// Admits means that a newcomer gets day keys. Withheld.Repetitions must then cover all stored messages.
	Admits bool
}

// Body returns the stored form of slot i.
func (p *Proposal) Body(i int) []byte { return envelope.SlotBody(p.Root, p.Slots[i].Sealed) }

// Find returns the stored form of the slot at a locator, or nil.
func (p *Proposal) Find(at Locator) []byte {
	for i := range p.Slots {
		if p.Slots[i].Locator == at {
			return p.Body(i)
		}
	}
	return nil
}

// Genesis is the key from which a group's ID derives. It signs the creation of the mailbox and has no power
// afterwards: a group has no owner.
type Genesis struct {
	private.Redacted
	seed secret
}

// NewGenesis generates the key of a new group. Errors: Internal (rng failed).
func NewGenesis(rng io.Reader) (*Genesis, error) {
	seed, err := newSecret(rng)
	if err != nil {
		return nil, err
	}
	return &Genesis{seed: seed}, nil
}

// Group returns the group's ID.
func (g *Genesis) Group() (id ident.GroupID) {
	p := g.seed.public()
	id[0] = ident.GroupType
	copy(id[1:], p[:])
	return id
}

// MailboxKey returns the key that signs the genesis of the group's mailbox.
func (g *Genesis) MailboxKey(cluster ident.ClusterID) *account.MailboxKey {
	return account.GroupMailboxKey(g.seed.key(), cluster)
}

// Seed returns the secret from which MailboxKey is derived. It has no power once the mailbox exists.
func (g *Genesis) Seed() private.Key { return g.seed.key() }

// Wipe erases the key.
func (g *Genesis) Wipe() { g.seed.wipe() }

// Create makes a group's first commit, signed by the mailbox key, and the creator's state before it. Apply
// the commit once it is stored. Errors: Invalid (the form, the name or the credential), Internal (rng
// failed).
func Create(rng io.Reader, now time.Time, gen *Genesis, cluster ident.ClusterID, self ident.AccountID,
	k *Keys, credential []byte, info Info, form Form) (*State, *Proposal, error) {
	if form > FormPublic {
		return nil, nil, fault.New(fault.Invalid, "make group", "form %d is unknown", form)
	}
	key := gen.MailboxKey(cluster)
	s := newState(place{gen.Group(), ident.MailboxID(key.Public())}, self, k.sign,
		[]leafKey{{number: 1, key: k.leaf}})
	s.first, s.core.form = k.slot, form
	m := &Member{Account: self, Sign: k.sign.public(), Leaf: k.leaf.box().PublicKey().Bytes(),
		Credential: credential}
	ch := Change{Kind: KindCreate, Info: info, Adds: []Addition{{Member: m, slot: k.slot}}}
	p, err := s.propose(rng, now, ch, Withheld{}, key.Sign)
	if err != nil {
		return nil, nil, err
	}
	return s, p, nil
}

// Propose makes the commit for a change on the current head, omitting the parts that no longer apply.
//
// Errors: Exists (nothing is left to do: drop the change), Denied (this account lacks the right), Limited
// (too many members or invitations), Invalid.
func (s *State) Propose(rng io.Reader, now time.Time, ch Change) (*Proposal, error) {
	return s.ProposeWithout(rng, now, ch, Withheld{})
}

// ProposeWithout is Propose, except that it withholds some keys.
//
// Errors: Exists, Denied, Limited and Invalid, as for Propose.
func (s *State) ProposeWithout(rng io.Reader, now time.Time, ch Change, w Withheld) (*Proposal, error) {
	if !s.Admin() {
		return nil, fault.New(fault.Denied, "change group",
			"this account is not an admin, or has not received the admin keys")
	}
	if ch.Kind == KindJoin {
		return nil, fault.New(fault.Denied, "change group", "a join is made by the new member, with Join")
	}
	admin := s.grant.admin()
	defer admin.wipe()
	return s.propose(rng, now, ch, w, func(b []byte) [64]byte { return [64]byte(admin.sign("", b)) })
}

func (s *State) propose(rng io.Reader, now time.Time, ch Change, w Withheld,
	outer func([]byte) [64]byte) (*Proposal, error) {
	if err := ch.check(); err != nil {
		return nil, err
	}
	c, err := s.core.prune(ch, unixms.Of(now))
	if err != nil {
		return nil, err
	}
	next, fresh, err := s.core.next(c, s.self, unixms.Of(now))
	if err != nil {
		return nil, err
	}
	_, prev := s.Head()
	h := envelope.CommitHeader{Index: next.index, Generation: next.gen, PrevHash: prev, Kind: c.Kind,
		Form: next.form}
	p := &content{author: s.self, at: unixms.Of(now), change: c.encode(), state: next.digest()}
	seal := s.sealer(h.Generation, h.Index, h.PrevHash, &s.sign)
	if err := seal.withhold(rng, w); err != nil {
		return nil, err
	}
	g, past := s.grant, s.past
	out := new(Proposal)
	if fresh {
		gs, err := newSecret(rng)
		if err != nil {
			return nil, err
		}
		g = expand(&gs, s.group, next.gen, Day(now))
		gs.wipe()
		if s.grant != nil {
			past = after(past, &s.grant.all)
		}
		if out.Slots, err = s.sealAll(rng, now, seal, next, g); err != nil {
			return nil, err
		}
	} else if out.Slots, err = s.sealSome(now, seal, next, c); err != nil {
		return nil, err
	}
	out.OpensToday = seal.opensToday || s.admitsWithoutHistory(c)
	out.Admits = len(out.Slots) > 0 && (c.Kind == KindAdd || c.Kind == KindInvite)
	p.earlier = s.core.owed(fresh, past)
	out.Root = envelope.SlotsRoot(out.Slots)
	pks := g.publics()
	pks.into(&h)
	h.SlotsRoot, out.Admin = out.Root, h.Admin
	cm, err := s.sealCommit(rng, h, p, &g.all, &s.sign, outer)
	if err != nil {
		return nil, err
	}
	out.Commit, out.Ops = cm.Encode(), append(s.ops(c, next), s.core.uninvited(next)...)
	return out, nil
}

// ops returns the delegations and revocations that accompany a commit.
func (s *State) ops(c *Change, next *core) (out []envelope.Op) {
	switch c.Kind {
	case KindCreate, KindAdd:
		for i := range c.Adds {
			if next.form != FormShared {
				out = append(out, ownKey(c.Adds[i].Member.Sign, next, i))
			}
		}
	case KindRemove:
		if next.form != FormShared {
			out = append(out, s.core.revoked(c.Targets))
		}
	case KindInvite:
		if in, err := next.findInvite(c.Invite.Serial); err == nil {
			out = append(out, in.delegates()...)
		}
	case KindRevokeInvite:
		for i := range s.core.invites {
			in := &s.core.invites[i]
			if _, err := next.findInvite(in.Serial); err != nil && len(in.keyedGuests()) == 0 && len(out) < maxOps {
				out = append(out, envelope.Revoke{Serial: envelope.Serial(in.Commit, 0)})
			}
		}
	}
	return out
}

// maxOps limits the operations in a commit's request. Admins reject invitations that the nodes still accept.
const maxOps = 16

// sealAll makes the slots of a new generation: one for each member of next and each entrance, and decoys.
func (s *State) sealAll(rng io.Reader, now time.Time, seal *sealer, next *core, g *grant) ([]Slot, error) {
	doors := next.openEntrances(unixms.Of(now))
	out := make([]Slot, 0, bucketOf(len(next.members)+len(doors)))
	for _, m := range next.members {
		at := s.first
		if s.grant != nil {
			at = s.grant.nextSecret(m)
		}
		slot, err := seal.slot(seal.leafOf(m), locate(&at, next.gen, 0), g.forMember(m, next.index))
		if err != nil {
			return nil, err
		}
		out = append(out, slot)
	}
	for i := range doors {
		d := &doors[i]
		slot, err := seal.slot(d.leaf, locate(&d.slot, next.gen, 0), g.forDoor(next.index))
		if err != nil {
			return nil, err
		}
		out = append(out, slot)
		if d.days == 0 {
			continue
		}
		more, err := seal.history(d.leaf, &d.slot, next.gen, s.daysThrough(now, &seal.withheld, d))
		if err != nil {
			return nil, err
		}
		out = append(out, more...)
	}
	return seal.fill(rng, out)
}

// daysThrough returns the keys of an entrance's history, including those of the generation that is about to end.
func (s *State) daysThrough(now time.Time, w *Withheld, d *entrance) []pastDay {
	over := s.Clone()
	for i := range over.chains {
		over.chains[i].retire(Day(now))
	}
	since := Day(now) - min(uint32(d.days), Day(now))
	return over.shareable(w, w.listedBy(d.in), since).pastDays(since)
}

// sealSome builds the slots for additions, promotions and self-join invitations. Other changes within a
// generation have none.
func (s *State) sealSome(now time.Time, seal *sealer, next *core, c *Change) (out []Slot, err error) {
	chain := &s.chains[len(s.chains)-1]
	today := max(Day(now), chain.day)
	one := func(id ident.AccountID, at Locator, day uint32) error {
		m := next.member(id)
		g := s.grant.forMember(m, next.index)
		if g.ck, err = chain.at(day); err != nil {
			return err
		}
		g.day = day
		slot, err := seal.slot(seal.leafOf(m), at, g)
		out = append(out, slot)
		return err
	}
	// firstDay returns the day with which a history from day since on begins in the current generation.
	firstDay := func(shared *State, since uint32) uint32 {
		day := max(since, shared.chains[len(shared.chains)-1].day)
		seal.opensToday = seal.opensToday || day > today
		return min(day, today)
	}
	switch c.Kind {
	case KindAdd:
		for i := range c.Adds {
			a := &c.Adds[i]
			days := min(uint32(a.ShareDays), maxAhead-1, today) // a slot's limit, less a day for skew
			shared := s.shareable(&seal.withheld, s.listedFor(&seal.withheld, a), today-days)
			if err := one(a.Member.Account, locate(&a.slot, next.gen, 0), firstDay(shared, today-days)); err != nil {
				return nil, err
			}
			if days == 0 {
				continue
			}
			more, err := seal.history(a.Member.Leaf, &a.slot, next.gen, shared.sharedDays(a, today-days))
			if err != nil {
				return nil, err
			}
			out = append(out, more...)
		}
	case KindRole:
		id := c.Targets[0].Account
		at := s.grant.nextSecret(next.member(id))
		if err := one(id, locate(&at, next.gen, next.index), today); err != nil {
			return nil, err
		}
	case KindInvite:
		in, err := next.findInvite(c.Invite.Serial)
		if err != nil {
			return nil, err
		}
		g := s.grant.forDoor(next.index)
		for _, d := range next.entrances(in) {
			since := today - min(uint32(d.days), maxAhead-1, today)
			shared := s.shareable(&seal.withheld, seal.withheld.listedBy(in), since)
			g.day = firstDay(shared, since)
			if g.ck, err = chain.at(g.day); err != nil {
				return nil, err
			}
			slot, err := seal.slot(d.leaf, locate(&d.slot, next.gen, next.index), g)
			if err != nil {
				return nil, err
			}
			out = append(out, slot)
			if d.days == 0 {
				continue
			}
			more, err := seal.history(d.leaf, &d.slot, next.gen, shared.pastDays(since))
			if err != nil {
				return nil, err
			}
			out = append(out, more...)
		}
	}
	return slices.Clip(sortSlots(out)), nil
}
