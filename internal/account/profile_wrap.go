package account

import (
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
)

// WrapProfileKey seals the master key of a device's profile to the phrase: docs/internals/formats/profile.md, section 10.1. Errors:
// Invalid (the state has no key of the phrase).
func (s *State) WrapProfileKey(key private.Key) ([]byte, error) {
	b := key.Reveal()
	defer clear(b[:])
	sealed, err := boxSeal(s.vaultPK, groupContext(labelProfileWrap, s.account, 0), b[:])
	return append([]byte{formatVersion}, sealed...), err
}

// OpenProfileKey opens the result of WrapProfileKey. Errors: Corrupt (it is malformed, or of another phrase).
func (r *Root) OpenProfileKey(wrap []byte) (private.Key, error) {
	const op = "open profile with the phrase"
	if len(wrap) == 0 || wrap[0] != formatVersion {
		return private.Key{}, fault.New(fault.Corrupt, op, "the key is malformed")
	}
	vault := r.vaultKey()
	b, err := vault.open(groupContext(labelProfileWrap, r.ID(), 0), wrap[1:])
	defer clear(b)
	if err != nil || len(b) != private.Size {
		return private.Key{}, fault.New(fault.Corrupt, op, "the key cannot be decrypted with this phrase")
	}
	return private.KeyOf([private.Size]byte(b)), nil
}
