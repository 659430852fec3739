package account

import (
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// GroupCopyKind is the type of a message between an account's devices about a closed group.
type GroupCopyKind uint8

const (
	GroupHandover GroupCopyKind = 1 // Body: the account's keys in the group
	GroupAsk      GroupCopyKind = 2 // a device has no keys and asks for a handover; Body is empty
	GroupRejoin   GroupCopyKind = 3 // Body: a member's rejoin request that awaits the account's answer
	GroupInvited  GroupCopyKind = 4 // Body: an invitation that awaits the account's answer
	GroupMissed   GroupCopyKind = 5 // a device asks for the invitations to all groups; Body is empty
	GroupRecord   GroupCopyKind = 6 // Body: the account's invitations and its attempts to join
	GroupState    GroupCopyKind = 7 // Body: a new device's ID, and a part of the state of a group whose log was lost with its cluster
)

// MaxGroupCopy is the largest body of a GroupCopy, except for a GroupRecord or GroupState, which may have 65,535 bytes.
const MaxGroupCopy = 4096

// GroupCopy is sent only between an account's devices (a CopyGroup). It is never stored in the vault, so the
// phrase alone decrypts no group message.
type GroupCopy struct {
	private.Redacted
	Kind  GroupCopyKind
	From  ident.DeviceID
	Group ident.GroupID
	Body  []byte
}

// Encode returns the bytes of c (docs/internals/formats/devices.md, section 7.1).
func (c *GroupCopy) Encode() []byte {
	var b cryptobyte.Builder
	b.AddUint8(formatVersion)
	b.AddUint8(uint8(c.Kind))
	b.AddBytes(c.From[:])
	b.AddBytes(c.Group[:])
	b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(c.Body) })
	return b.BytesOrPanic()
}

// DecodeGroupCopy decodes the output of Encode. Errors: Corrupt (malformed, or of a kind that this version does
// not know).
func DecodeGroupCopy(p []byte) (*GroupCopy, error) {
	s, c := cryptobyte.String(p), new(GroupCopy)
	var version uint8
	var body cryptobyte.String
	whole := s.ReadUint8(&version) && version == formatVersion && s.ReadUint8((*uint8)(&c.Kind)) &&
		s.CopyBytes(c.From[:]) && s.CopyBytes(c.Group[:]) && s.ReadUint16LengthPrefixed(&body) && s.Empty()
	if !whole || c.Group[0] != ident.GroupType || !c.allowsBody(len(body)) {
		return nil, fault.New(fault.Corrupt, "read group copy", "malformed")
	}
	c.Body = slices.Clone(body)
	return c, nil
}

// allowsBody reports whether the copy's kind is known, and may have a body of size bytes.
func (c *GroupCopy) allowsBody(size int) bool {
	switch {
	case c.Kind < GroupHandover || c.Kind > GroupState:
		return false
	case c.Kind == GroupAsk || c.Kind == GroupMissed:
		return size == 0
	case c.Kind == GroupRecord || c.Kind == GroupState:
		return size > 0
	}
	return size > 0 && size <= MaxGroupCopy
}
