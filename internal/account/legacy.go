package account

import "github.com/starling-swarm/starling/internal/private"

// EarlierTokenKey returns the TokenKey of a sibling with an earlier release, which differs if that joined after a renewal.
func (s *State) EarlierTokenKey() private.SigningKey {
	return private.KeyOf(s.unmaskedTokenSeed()).Signing()
}
