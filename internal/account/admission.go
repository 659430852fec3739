package account

import (
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// admissionKey derives an account's key for one cluster's guards. The vault's public key follows from the
// phrase and is on every device, but only ever travels encrypted. So all devices agree on the result, and
// neither contacts nor nodes can link it to the account.
func admissionKey(vaultPK []byte, cluster ident.ClusterID) private.SigningKey {
	return private.KeyOf(derive(vaultPK, labelAdmission, cluster[:]...)).Signing()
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

// GuestKey returns the key by which a cluster admits the new device until it has the account's.
func (i Invite) GuestKey() private.SigningKey {
	return private.KeyOf(derive(i.seed[:], labelLinkGuest)).Signing()
}
