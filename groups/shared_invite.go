package groups

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// The first release bound an invitation to a plain list of accounts. They share one invite key, and ask an
// admin to add them. A group's log is permanent and each commit holds a digest of the state, so such
// invitations keep their encoding and their rules. They are distinguished from current ones by the invite
// key, which is zero where every guest has a key of its own.

// sharesKey reports whether i is a bound invitation of the first release. Its guests have no keys.
func (i *Invite) sharesKey() bool {
	return i.bound() && i.Public != [32]byte{} && i.For[0].Leaf == nil
}

// keyedGuests returns the guests that have keys, and so can join without an admin.
func (i *Invite) keyedGuests() []Guest {
	if i.sharesKey() {
		return nil
	}
	return i.For
}

// SeedFor returns the seed of the invitation that an account is sent, given the seed that i was generated
// with.
func (i *Invite) SeedFor(seed private.Key, id ident.AccountID) private.Key {
	if i.sharesKey() {
		return seed
	}
	return GuestSeed(seed, id)
}

func readKeylessGuests(s *cryptobyte.String) (out []Guest, ok bool) {
	accounts, ok := readAccounts(s, MaxMembers)
	for _, id := range accounts {
		out = append(out, Guest{Account: id})
	}
	return out, ok
}
