package groups

import (
	"io"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// Spare holds a sole admin's recovery keys, which can start the next generation if all its devices are lost.
// It contains no day key or leaf key, so it decrypts no message.
type Spare struct {
	private.Redacted
	group ident.GroupID
	self  ident.AccountID
	sign  secret
	g     ident.GroupGeneration
	all   secret
	top   secret
}

// SpareSize is the length of spare keys.
const SpareSize = 1 + 33 + 33 + 32 + 4 + 32 + 32

// Spare returns the account's recovery keys: SpareSize bytes that are equal on all its devices within a
// generation. It returns nil unless the account is the only admin and has the admin keys.
func (s *State) Spare() []byte {
	me := s.core.member(s.self)
	if !s.Admin() || s.core.over || me == nil || me.Role != Admin || s.core.admins() != 1 {
		return nil
	}
	var b cryptobyte.Builder
	b.AddUint8(formatVersion)
	b.AddBytes(s.group[:])
	b.AddBytes(s.self[:])
	b.AddBytes(s.sign.b[:])
	b.AddUint32(uint32(s.grant.g))
	b.AddBytes(s.grant.all.b[:])
	b.AddBytes(s.grant.power.b[:])
	return b.BytesOrPanic()
}

// DecodeSpare parses the output of State.Spare. Errors: Corrupt.
func DecodeSpare(b []byte) (*Spare, error) {
	s, p := cryptobyte.String(b), new(Spare)
	var version uint8
	if !s.ReadUint8(&version) || version != formatVersion || !s.CopyBytes(p.group[:]) ||
		p.group[0] != ident.GroupType || !s.CopyBytes(p.self[:]) ||
		p.self[0] != ident.AccountType || !s.CopyBytes(p.sign.b[:]) || !s.ReadUint32((*uint32)(&p.g)) ||
		p.g == 0 ||
		!s.CopyBytes(p.all.b[:]) ||
		!s.CopyBytes(p.top.b[:]) || !s.Empty() {
		return nil, fault.New(fault.Corrupt, "decode spare keys", "malformed")
	}
	return p, nil
}

// Group returns the group's ID.
func (p *Spare) Group() ident.GroupID { return p.group }

// Self returns the account.
func (p *Spare) Self() ident.AccountID { return p.self }

// Generation returns the generation of the keys, which orders two spares.
func (p *Spare) Generation() ident.GroupGeneration { return p.g }

// ReadKey returns the seed of the key that fetches log and slots.
func (p *Spare) ReadKey() private.Key { return memberKey(&p.all, labelRead, p.group, p.g).key() }

// Comeback is a commit that starts a generation with a new leaf key of the account, excluding its lost
// devices. Store Handover before sending the commit; it enters the group once the commit is in the log.
type Comeback struct {
	private.Redacted
	Proposal *Proposal
	Handover []byte
	Admin    private.Key // seed of the key that stores the commit
	Index    uint64      // of the commit
}

// Comeback makes the commit with which the account rejoins, on the head of log.
//
// Errors: Denied (the generation has ended, the account is no longer the only admin, or the group is
// disbanded), Corrupt and Unauthenticated (the log is not the group's).
func (p *Spare) Comeback(rng io.Reader, now time.Time, cluster ident.ClusterID,
	log [][]byte) (*Comeback, error) {
	s, err := p.state(now, cluster, log)
	if err != nil {
		return nil, err
	}
	if s.Spare() == nil {
		return nil, fault.New(fault.Denied, "rejoin group",
			"this account is not the only admin, or the group is disbanded")
	}
	unknown, err := newSecret(rng) // placeholder for the lost leaf key in the log
	if err != nil {
		return nil, err
	}
	s.leaves = []leafKey{{number: s.core.member(s.self).LeafNumber, key: unknown}}
	u, err := s.NewLeaf(rng)
	if err != nil {
		return nil, err
	}
	s.leaves = s.leaves[1:]
	s.chains = nil // spare keys have none, and guests must not get a placeholder as their history
	out := new(Comeback)
	if out.Proposal, err = s.Propose(rng, now, Change{Kind: KindRekey,
		Leaves: []LeafUpdate{*u}}); err != nil {
		return nil, err
	}
	out.Admin, _ = s.AdminKey()
	at, _, err := s.Needs(out.Proposal.Commit)
	if err != nil {
		return nil, err
	}
	if err := s.Apply(now, out.Proposal.Commit, out.Proposal.Find(at)); err != nil {
		return nil, err
	}
	out.Handover = s.Handover()
	out.Index, _ = s.Head()
	return out, nil
}

// state replays the log with p's keys. The result can only make a commit that starts a generation.
func (p *Spare) state(now time.Time, cluster ident.ClusterID, log [][]byte) (*State, error) {
	mailbox, err := account.GroupMailboxOf(p.group, cluster)
	if err != nil {
		return nil, err
	}
	s := newState(place{p.group, mailbox}, p.self, p.sign, nil)
	commits, err := s.readLog(log)
	if err != nil {
		return nil, err
	}
	g := &grant{group: p.group, g: p.g, role: Admin, day: Day(now), all: p.all, power: p.top}
	if len(commits) == 0 || commits[len(commits)-1].Generation != p.g ||
		g.publics() != publicsOf(&commits[len(commits)-1].CommitHeader) {
		return nil, fault.New(fault.Denied, "rejoin group",
			"the spare keys are of generation %d, which is not the current one", p.g)
	}
	g.next = g.slotSecret(p.self)
	last, err := s.replay(commits, &opened{grant: g})
	if err != nil {
		return nil, err
	}
	me := last.core.member(p.self)
	if me == nil || me.Sign != p.sign.public() {
		return nil, fault.New(fault.Denied, "rejoin group",
			"no member in the log has these keys")
	}
	for _, c := range commits[max(0, len(commits)-keptHeads) : len(commits)-1] {
		s.heads = append(s.heads, c.hash)
	}
	s.adopt(now, commits[len(commits)-1], last, g, nil)
	return s, nil
}

// InLog reports whether a complete log contains the newest commit that t knows.
func (t *EntryKeys) InLog(log [][]byte) bool {
	return t.head > 0 && t.head <= uint64(len(log)) && envelope.CommitHash(log[t.head-1]) == t.sum
}
