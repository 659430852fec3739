package groups

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// A Census is what a successor takes over from a group. It holds no secret.
type Census struct {
	Group   ident.GroupID
	Form    Form
	Info    Info
	Members []Listed
	Banned  []ident.AccountID
	// Head, Roster and Keys are those of a Continuation. A revoked device may have written a census that was decoded, so its Keys
	// are zero, and its Roster is that of the accounts that it lists.
	Head   uint64
	Roster [32]byte
	Keys   OwnKeys
}

// Listed is an account in a Census.
type Listed struct {
	Account ident.AccountID
	Role    Role // 0 for a guest
}

// Census returns the census of s, which lists the given guests before its members.
func (s *State) Census(guests []ident.AccountID) *Census {
	c := &Census{Group: s.group, Form: s.Form(), Info: s.Info(), Banned: s.Banned(), Head: s.core.index, Roster: s.Roster(), Keys: s.OwnKeys()}
	for _, id := range guests {
		c.Members = append(c.Members, Listed{Account: id})
	}
	c.Members = append(c.Members, s.listed()...)
	return c
}

// Continuation returns the record that names successor, without its author and vouch.
func (c *Census) Continuation(successor ident.GroupID) Continuation {
	return Continuation{Successor: successor, Head: c.Head, Roster: c.Roster, Keys: c.Keys}
}

// Encode returns the encoding of docs/internals/formats/groups.md, section 11.10.
func (c *Census) Encode() []byte {
	var b cryptobyte.Builder
	b.AddUint8(formatVersion)
	b.AddBytes(c.Group[:])
	b.AddUint8(uint8(c.Form))
	c.Info.add(&b)
	b.AddUint64(c.Head)
	b.AddUint16(uint16(len(c.Members)))
	for _, m := range c.Members {
		b.AddBytes(m.Account[:])
		b.AddUint8(uint8(m.Role))
	}
	for _, id := range c.Banned {
		b.AddBytes(id[:])
	}
	return b.BytesOrPanic()
}

// DecodeCensus parses the output of Census.Encode. Errors: Corrupt.
func DecodeCensus(b []byte) (*Census, error) {
	s, c := cryptobyte.String(b), new(Census)
	var version uint8
	var members uint16
	ok := s.ReadUint8(&version) && version == formatVersion && s.CopyBytes(c.Group[:]) && s.ReadUint8((*uint8)(&c.Form)) &&
		c.Form <= FormPublic && c.Info.read(&s) && s.ReadUint64(&c.Head) && s.ReadUint16(&members)
	for ok && len(c.Members) < int(members) {
		var m Listed
		ok = s.CopyBytes(m.Account[:]) && s.ReadUint8((*uint8)(&m.Role)) && m.Role <= Admin
		c.Members = append(c.Members, m)
	}
	for ok && !s.Empty() {
		var id ident.AccountID
		ok = s.CopyBytes(id[:])
		c.Banned = append(c.Banned, id)
	}
	if !ok {
		return nil, fault.New(fault.Corrupt, "decode census", "malformed")
	}
	c.Roster = rosterOf(c.Members, c.Banned)
	return c, nil
}
