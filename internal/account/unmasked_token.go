package account

import "github.com/starling-swarm/starling/internal/private"

// UnmaskedTokenKey returns the TokenKey without its mask, with which release 0.5 made the tokens of invitations.
func (s *State) UnmaskedTokenKey() private.SigningKey {
	return private.KeyOf(s.unmaskedTokenSeed()).Signing()
}
