package groups

import (
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// MaxGuests is the maximum number of accounts that one invitation is bound to; nodes store a key for each.
const MaxGuests = maxOps

// Guest is an account that a bound invitation admits, with the public keys of its own invitation.
type Guest struct {
	Account ident.AccountID
	Sign    [32]byte // authorizes and signs its join
	Leaf    []byte   // X-Wing key that its slots are sealed to; not to be changed in place
}

// GuestSeed derives the seed of one account's invitation from the seed that NewBoundInvite generated.
func GuestSeed(seed private.Key, id ident.AccountID) private.Key {
	key := secretOf(seed)
	return derive(key.b[:], nil, labelGuest, id[:]...).key()
}

func guestOf(id ident.AccountID, seed private.Key) Guest {
	key := secretOf(seed)
	sign, leaf := derive(key.b[:], nil, labelInvite), guestLeaf(key)
	return Guest{Account: id, Sign: sign.public(), Leaf: leaf.box().PublicKey().Bytes()}
}

// guestLeaf derives the private key that decrypts a guest's slots.
func guestLeaf(seed secret) secret { return derive(seed.b[:], nil, labelGuestLeaf) }

// guest returns the guest with an account, or nil.
func (i *Invite) guest(id ident.AccountID) *Guest {
	if k := slices.IndexFunc(i.For, func(g Guest) bool { return g.Account == id }); k >= 0 {
		return &i.For[k]
	}
	return nil
}

// Accounts returns the accounts that a bound invitation is for.
func (i *Invite) Accounts() (out []ident.AccountID) {
	for k := range i.For {
		out = append(out, i.For[k].Account)
	}
	return out
}

func addGuests(b *cryptobyte.Builder, all []Guest) {
	b.AddUint16(uint16(len(all)))
	for i := range all {
		b.AddBytes(all[i].Account[:])
		b.AddBytes(all[i].Sign[:])
		b.AddBytes(all[i].Leaf)
	}
}

func readGuests(s *cryptobyte.String) (out []Guest, ok bool) {
	var n uint16
	if !s.ReadUint16(&n) || n > MaxGuests {
		return nil, false
	}
	for range n {
		var g Guest
		if !s.CopyBytes(g.Account[:]) || g.Account[0] != ident.AccountType || !s.CopyBytes(g.Sign[:]) ||
			!s.ReadBytes(&g.Leaf, leafSize) {
			return nil, false
		}
		g.Leaf = slices.Clone(g.Leaf) // callers wipe the input
		out = append(out, g)
	}
	return out, true
}

func guestsRise(all []Guest) bool {
	in := Invite{For: all}
	return rising(in.Accounts())
}

// entryBytes returns the statement that a guest signs to join with m's signing key.
func entryBytes(group ident.GroupID, serial uint64, m *Member) []byte {
	return concat("", serialContext(group, serial), m.Account[:], m.Sign[:])
}

// awaited counts the guests of open bound invitations other than besides. Each has a reserved seat.
func (c *core) awaited(besides ident.AccountID, at unixms.Time) (n int) {
	for i := range c.invites {
		in := &c.invites[i]
		if at > in.NotAfter || in.sharesKey() {
			continue
		}
		n += len(in.For)
		if in.guest(besides) != nil {
			n--
		}
	}
	return n
}

// uninvited returns the operations that revoke the keys of guests who are no longer invited in next.
func (c *core) uninvited(next *core) []envelope.Op {
	var op envelope.RevokeKeys
	for i := range c.invites {
		for _, g := range c.invites[i].keyedGuests() {
			still := func(o Invite) bool {
				return slices.ContainsFunc(o.For, func(o Guest) bool { return o.Sign == g.Sign })
			}
			if !slices.ContainsFunc(next.invites, still) {
				op.Keys = append(op.Keys, g.Sign)
			}
		}
	}
	if len(op.Keys) == 0 || next.over {
		return nil
	}
	return []envelope.Op{op}
}
