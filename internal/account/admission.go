package account

import (
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// admissionKey derives an account's key for one cluster's guards. The vault's public key follows from the
// phrase and is on every device, but only ever travels encrypted. So all devices agree on the result, and
// neither contacts nor nodes can link it to the account.
func admissionKey(vaultPK []byte, cluster ident.ClusterID) private.SigningKey {
	return private.KeyOf(admissionSeed(vaultPK, cluster)).Signing()
}

func admissionSeed(vaultPK []byte, cluster ident.ClusterID) [32]byte {
	return derive(vaultPK, labelAdmission, cluster[:]...)
}

// AdmissionKey returns the key by which a cluster admits the account.
func (r *Root) AdmissionKey(cluster ident.ClusterID) private.SigningKey {
	vault := r.vaultKey()
	return admissionKey(vault.public(), cluster)
}

// AdmissionKey returns the same key as Root.AdmissionKey, or the zero key until the device has joined.
func (s *State) AdmissionKey() private.SigningKey {
	if s.vaultPK == nil {
		return private.SigningKey{}
	}
	return admissionKey(s.vaultPK, s.cluster)
}

// KeeperKey returns the key with which the phrase outranks the account's devices in a cluster's roster.
func (r *Root) KeeperKey(cluster ident.ClusterID) private.SigningKey {
	return private.KeyOf(derive(r.vault.b[:], labelKeeper, cluster[:]...)).Signing()
}

// DeviceKey returns the key by which a cluster admits this device once the account has retired its AdmissionKey.
// It is the device's signing key, because the other devices know its public half even while it is offline.
func (s *State) DeviceKey() private.SigningKey { return private.KeyOf(s.sign.seed()).Signing() }

// Key returns the public half of the device's DeviceKey.
func (d *Device) Key() [32]byte { return d.sign }

// HasRemoved reports whether the account has ever removed a device or was recovered.
func (s *State) HasRemoved() bool { return s.tokenSeed() != admissionSeed(s.vaultPK, s.cluster) }

// TokenKey returns the key that authenticates the tokens in the account's invitations. It changes whenever a device
// is removed. Until then it is the AdmissionKey.
func (s *State) TokenKey() private.SigningKey {
	if !s.HasRemoved() {
		return s.AdmissionKey()
	}
	return private.KeyOf(s.tokenSeed()).Signing()
}

func (s *State) tokenSeed() [32]byte {
	if mask := s.vaultEntry(maskGen); mask != nil {
		return maskToken(mask.key.b, &s.vault[0])
	}
	return s.unmaskedTokenSeed()
}

func (s *State) unmaskedTokenSeed() [32]byte {
	if s.VaultGen() <= 1 {
		return admissionSeed(s.vaultPK, s.cluster)
	}
	return derive(s.vault[0].key.b[:], labelTokenKey)
}

// GuestKey returns the key by which a cluster admits the new device until it has the account's.
func (i Invite) GuestKey() private.SigningKey {
	return private.KeyOf(derive(i.seed[:], labelLinkGuest)).Signing()
}
