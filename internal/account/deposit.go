package account

import (
	"crypto/ecdh"
	"crypto/hpke"

	"github.com/starling-swarm/starling/internal/fault"
)

// A deposit waits for an account that is away for longer than its day keys last. It is encrypted to the newest generation,
// which stays in force until a device returns. It is neither authenticated nor post-quantum, so callers add both.

// SealDeposit encrypts plain to the chain's newest generation. Errors: Invalid (that has an unusable key).
func (c *Chain) SealDeposit(plain []byte) ([]byte, error) {
	const op = "seal deposit"
	key, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(c.Head().Sx[:])
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	sealed, err := hpke.Seal(key, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(labelDeposit), plain)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	return sealed, nil
}

// OpenDeposit decrypts the output of Chain.SealDeposit. Errors: Denied (it is not for the current generation).
func (s *State) OpenDeposit(sealed []byte) ([]byte, error) {
	const op = "open deposit"
	if s.gen == nil {
		return nil, fault.New(fault.Denied, op, "this device is not part of the account")
	}
	key, err := hpke.NewDHKEMPrivateKey(s.gen.sx.key)
	if err != nil {
		return nil, fault.Wrap(fault.Denied, op, err)
	}
	plain, err := hpke.Open(key, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(labelDeposit), sealed)
	if err != nil {
		return nil, fault.New(fault.Denied, op, "cannot be decrypted with the key of generation %d", s.gen.g)
	}
	return plain, nil
}
