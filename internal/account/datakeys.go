package account

import (
	"crypto/subtle"
	"io"
	"slices"

	"github.com/starling-swarm/starling/internal/ident"
)

// The data key encrypts the documents, and is needed for the slots of the backup. A removal replaces it, which voids
// the account's invitations. A renewal replaces it and voids nothing: docs/internals/formats/accounts.md, section 5.8.

// maskGen marks the last entry of a list of data keys as the token mask, which leads from the newest key to the
// unchanged TokenKey. Earlier releases accept no new field in a device group, but pass this entry on.
const maskGen = 0

func isMask(k vaultKey) bool { return k.gen == maskGen }

func withoutMask(keys []vaultKey) []vaultKey { return slices.DeleteFunc(slices.Clone(keys), isMask) }

// maskToken converts between the seed of the TokenKey and its mask under a data key.
func maskToken(b [32]byte, k *vaultKey) [32]byte {
	pad := derive(k.key.b[:], labelTokenKey)
	subtle.XORBytes(b[:], b[:], pad[:])
	return b
}

// vaultEntry returns the data key of a generation or the token mask, or nil.
func (s *State) vaultEntry(gen ident.Generation) *vaultKey {
	i := slices.IndexFunc(s.vault, func(k vaultKey) bool { return k.gen == gen })
	if i < 0 {
		return nil
	}
	return &s.vault[i]
}

// addDataKey gives the plan a new data key, and keeps the TokenKey if that is a renewal.
func (s *State) addDataKey(rng io.Reader, plan *changePlan, renewal bool) error {
	data, err := newSecret(rng)
	if err != nil {
		return err
	}
	fresh := []vaultKey{{gen: plan.g, key: data}}
	if renewal {
		mask := vaultKey{gen: maskGen}
		mask.key.b = maskToken(s.tokenSeed(), &fresh[0])
		fresh = append(fresh, mask)
	}
	plan.vault, plan.newVault = mergeVaultKeys(fresh, withoutMask(s.vault)), true
	return nil
}

// takeVault adds unknown data keys, and sets the key that they are wrapped to. Only the phrase may change a
// known key: otherwise a dishonest device could lock the phrase or the other devices out of the documents, or
// have them sealed to a key that it still holds after its removal.
func (s *State) takeVault(c *Cert, p *groupPayload) {
	if s.vaultPK == nil || c.RootSigned() {
		s.vaultPK = p.vaultPK
	}
	fresh := slices.DeleteFunc(slices.Clone(p.vault), func(k vaultKey) bool { return k.gen > p.g })
	// A mask belongs to the key that it came with.
	if len(fresh) > 0 && fresh[0].gen > s.VaultGen() {
		s.vault = withoutMask(s.vault)
	} else {
		fresh = withoutMask(fresh)
	}
	s.vault = mergeVaultKeys(s.vault, fresh)
}

// mergeVaultKeys returns keys plus those of known from other generations, newest first. Beyond maxVaultKeys, the oldest
// data keys give way.
func mergeVaultKeys(keys, known []vaultKey) []vaultKey {
	out := slices.Clone(keys)
	for _, k := range known {
		if !slices.ContainsFunc(out, func(o vaultKey) bool { return o.gen == k.gen }) {
			out = append(out, k)
		}
	}
	slices.SortFunc(out, func(a, b vaultKey) int { return int(int64(b.gen) - int64(a.gen)) })
	if last := len(out) - 1; last >= maxVaultKeys && isMask(out[last]) {
		out[maxVaultKeys-1] = out[last]
	}
	return out[:min(len(out), maxVaultKeys)]
}

// keptDataKeys counts the newest data key and the one before, under which the backup's record may still be.
const keptDataKeys = 2

// SpentDataKeys reports whether renewals have superseded data keys that this device still has: those before a generation.
func (s *State) SpentDataKeys() (before ident.Generation, ok bool) {
	if s.vaultEntry(maskGen) == nil || len(withoutMask(s.vault)) <= keptDataKeys {
		return 0, false
	}
	return s.vault[keptDataKeys-1].gen, true
}

// DropDataKeys erases the data keys before a generation. The caller has confirmed a snapshot under a newer key.
func (s *State) DropDataKeys(before ident.Generation) {
	s.vault = slices.DeleteFunc(s.vault, func(k vaultKey) bool { return k.gen < before && !isMask(k) })
}

// RenewalProof returns this device's statement that its release understands renewals. It is signed, because a false one
// would lock an earlier release out of the backup.
func (s *State) RenewalProof() []byte {
	sig := s.sign.sign(labelRenewal, s.account[:], s.device[:])
	return sig[:]
}

// Renewing returns this device and the others for which proofOf returns their RenewalProof.
func (s *State) Renewing(proofOf func(ident.DeviceID) []byte) (ids []ident.DeviceID) {
	for _, d := range s.devices {
		if d.ID == s.device || verify(d.sign, proofOf(d.ID), labelRenewal, s.account[:], d.ID[:]) {
			ids = append(ids, d.ID)
		}
	}
	return ids
}
