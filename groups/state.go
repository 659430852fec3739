package groups

import (
	"io"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	keptHeads = 1024
	leafLife  = 16 * 24 * time.Hour // of a superseded leaf key
)

// leafKey is one of the account's leaf keys. until is when a superseded key is erased, or 0 if it is current.
type leafKey struct {
	private.Redacted
	number uint32
	until  unixms.Time
	key    secret
}

// State is one account's secret state of one group. Use Create or Enter to make one.
type State struct {
	private.Redacted
	place

	self   ident.AccountID
	sign   secret
	leaves []leafKey // newest last
	first  secret    // locates the first slot, before there is a grant
	at     Locator   // locator of the grant's slot
	core   *core     // shared; never changed
	pks    publics
	heads  [][32]byte // hashes of the newest commits; the last is the head's
	grant  *grant     // without its chain key
	past   []secret   // member secrets of earlier generations; never changed in place
	chains []chain    // newest last
	shared *Shared
	given  uint16 // right after Enter: days of history that the self-join invitation shares

	admission Admission // right after Enter
}

// newState returns an account's state before its first commit.
func newState(at place, self ident.AccountID, sign secret, leaves []leafKey) *State {
	return &State{place: at, self: self, sign: sign, leaves: leaves, core: &core{group: at.group}}
}

// Clone returns an independent copy, which shares the immutable data.
func (s *State) Clone() *State {
	out := *s
	out.leaves, out.heads, out.chains = slices.Clone(s.leaves), slices.Clone(s.heads), slices.Clone(s.chains)
	for i := range out.chains {
		out.chains[i].days = slices.Clone(out.chains[i].days)
	}
	if s.grant != nil {
		g := *s.grant
		out.grant = &g
	}
	return &out
}

// Group returns the group's ID.
func (s *State) Group() ident.GroupID { return s.group }

// MailboxID returns the group's mailbox.
func (s *State) MailboxID() ident.MailboxID { return s.mailbox }

// Self returns the state's account.
func (s *State) Self() ident.AccountID { return s.self }

// Head returns the index and hash of the last applied commit; zero before the first.
func (s *State) Head() (index uint64, sum [32]byte) {
	if len(s.heads) > 0 {
		sum = s.heads[len(s.heads)-1]
	}
	return s.core.index, sum
}

// Slot returns the locator of this account's newest decrypted slot.
func (s *State) Slot() Locator { return s.at }

// Generation returns the current generation.
func (s *State) Generation() ident.GroupGeneration { return s.core.gen }

// Form returns the group's form.
func (s *State) Form() Form { return s.core.form }

// MaxAdds returns how many members one commit adds (JoinAdds).
func (s *State) MaxAdds() int { return s.core.maxAdds() }

// Disbanded reports whether the group has ended.
func (s *State) Disbanded() bool { return s.core.over }

// Info returns name, text, picture and timer.
func (s *State) Info() Info { return s.core.info }

// Members returns the members, sorted by account. The caller must not modify them.
func (s *State) Members() []*Member { return slices.Clone(s.core.members) }

// Member returns the member with an account, or nil.
func (s *State) Member(id ident.AccountID) *Member { return s.core.member(id) }

// WasMember reports whether an account is among the former members that the state remembers.
func (s *State) WasMember(id ident.AccountID) bool { return s.core.lastStay(id) != nil }

// HasFormerMembers reports whether any membership has ended, also for a rejoin.
func (s *State) HasFormerMembers() bool { return len(s.core.gone) > 0 }

// LastMembership returns the index of the commit that began an account's most recent ended membership, or 0 if
// the state remembers none.
func (s *State) LastMembership(id ident.AccountID) uint64 {
	if stay := s.core.lastStay(id); stay != nil {
		return stay.joined
	}
	return 0
}

// Invites returns the open invitations, by serial. Their accounts must not be changed.
func (s *State) Invites() []Invite { return slices.Clone(s.core.invites) }

// Invited returns the accounts that open invitations are bound to, in order.
func (s *State) Invited() []ident.AccountID {
	var out []ident.AccountID
	for i := range s.core.invites {
		out = append(out, s.core.invites[i].Accounts()...)
	}
	return sorted(out)
}

// Banned returns the banned accounts, oldest ban first.
func (s *State) Banned() []ident.AccountID { return slices.Clone(s.core.banned) }

// Digest returns the state hash, which is equal for all members that applied the same log.
func (s *State) Digest() [32]byte { return s.core.digest() }

// Admin reports whether this account is an admin and has the admin keys.
func (s *State) Admin() bool { return s.grant != nil && s.grant.role == Admin }

// MayDelete reports whether actor may delete a message of author: its own, or anybody's as moderator or
// admin.
func (s *State) MayDelete(actor, author ident.AccountID) bool {
	m := s.core.member(actor)
	return m != nil && (actor == author || m.Role >= Moderator)
}

// ReadKey returns the seed of the Ed25519 key that reads the group's mailbox. The state has no keys before
// the first commit is applied.
func (s *State) ReadKey() private.Key { return s.grant.read().key() }

// WriteKey returns the seed of the key that stores messages and notes to the admins: the generation's shared
// key or, in the other forms, the account's signing key.
func (s *State) WriteKey() private.Key {
	if s.core.form != FormShared {
		return s.sign.key()
	}
	return s.grant.write().key()
}

// ModerateKey returns the seed of the key that deletes others' messages; false if this account lacks the
// right.
func (s *State) ModerateKey() (seed private.Key, ok bool) {
	return s.grant.mod().key(), s.grant.role >= Moderator
}

// AdminKey returns the seed of the key that signs and stores commits; false if this account is not an admin.
func (s *State) AdminKey() (seed private.Key, ok bool) {
	return s.grant.admin().key(), s.grant.role == Admin
}

func (s *State) headAt(index uint64) (sum [32]byte, ok bool) {
	back := s.core.index - index
	if index > s.core.index || index == 0 || back >= uint64(len(s.heads)) {
		return sum, false
	}
	return s.heads[uint64(len(s.heads))-1-back], true
}

// keysOf returns the member secret of the current generation or one of the most before it.
func (s *State) keysOf(g, most ident.GroupGeneration) (*secret, bool) {
	if s.grant == nil || g > s.grant.g {
		return nil, false
	}
	if g == s.grant.g {
		return &s.grant.all, true
	}
	back := s.grant.g - g
	if back > most || int(back) > len(s.past) {
		return nil, false
	}
	return &s.past[len(s.past)-int(back)], true
}

// NewLeaf generates the account's next leaf key, which takes effect with the commit that includes the update.
// Slots for earlier keys can be decrypted for 16 more days. Hand the state over to the account's other
// devices before sending the update. Errors: Internal (rng failed).
func (s *State) NewLeaf(rng io.Reader) (*LeafUpdate, error) {
	key, err := newSecret(rng)
	if err != nil {
		return nil, err
	}
	s.addLeaf(leafKey{number: s.NewestLeaf() + 1, key: key})
	return s.LeafUpdate(), nil
}

// LeafUpdate returns the update for the account's newest leaf key, always with the same bytes. A device uses
// it for a key that another device handed over and may not have sent to the admins.
func (s *State) LeafUpdate() *LeafUpdate {
	newest := s.leaves[len(s.leaves)-1]
	u := &LeafUpdate{Account: s.self, Number: newest.number, Leaf: newest.key.box().PublicKey().Bytes()}
	u.Signature = s.sign.sign(labelLeaf, u.signed(s.group))
	return u
}

// HasLeaf reports whether s has the private key of an update for this account. Another device may have made
// the update and not handed the key over yet.
func (s *State) HasLeaf(u *LeafUpdate) bool {
	return slices.ContainsFunc(s.leaves, func(l leafKey) bool {
		return l.number == u.Number && slices.Equal(l.key.box().PublicKey().Bytes(), u.Leaf)
	})
}

// AcceptsLeaf reports whether a commit could include u. Numbers start again when a member rejoins, so they do not tell whether
// u is from an earlier membership.
func (s *State) AcceptsLeaf(u *LeafUpdate) bool { return s.core.accepts(u) }

// NewestLeaf returns the number of the account's newest leaf key, which the log may not have yet.
func (s *State) NewestLeaf() uint32 { return s.leaves[len(s.leaves)-1].number }

// follows reports whether c was already applied, and fails if it is neither applied nor the next commit.
func (s *State) follows(c *commit) (done bool, err error) {
	index, sum := s.Head()
	switch {
	case c.Index <= index:
		if known, ok := s.headAt(c.Index); ok && known != c.hash {
			return false, fault.New(fault.Corrupt, "apply commit", "the log is forked at %d", c.Index)
		}
		return true, nil
	case c.Index > index+1:
		return false, &fault.Error{Kind: fault.Stale, Op: "apply commit",
			Detail: "earlier commits are missing", Head: index}
	case c.PrevHash != sum:
		return false, fault.New(fault.Corrupt, "apply commit", "the log is forked at %d", index)
	}
	return false, nil
}
