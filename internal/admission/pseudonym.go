package admission

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"slices"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// A steward's invitation can ask its users for their pseudonyms, which are their keys. Anybody can write such a link, or
// put another account into one. So the roster holds a commitment to the inviter's account, which only a steward can
// enter, and only holders of the link can open. A new user answers once nodes have confirmed it.

const (
	labelCommitment = "starling/v1/admission-commitment\x00"
	labelPseudonym  = "starling/v1/admission-pseudonym\x00"
)

// Asking returns the subject for the token of a link that asks for the pseudonym. Earlier releases take that link for
// an ordinary one.
func (l *Link) Asking() Key {
	key := l.Key()
	key[1] ^= 0xff
	return key
}

// AsksPseudonym reports whether l, which may be nil, claims to be a steward's that asks for the pseudonym.
func (l *Link) AsksPseudonym() bool {
	if l == nil || l.Token == nil {
		return false
	}
	mark := l.Asking()
	return bytes.HasPrefix(mark[:], l.Token[tokenTerms:tokenBody])
}

// Commitment binds the invitation to the account of its inviter.
func (l *Link) Commitment() [32]byte {
	secret := l.Secret.Reveal()
	mac := hmac.New(sha256.New, secret[:])
	mac.Write([]byte(labelCommitment))
	mac.Write(l.Inviter[:])
	return [32]byte(mac.Sum(nil))
}

// commitmentFor returns Standing.Commitment for a listed user.
func (r *Roster) commitmentFor(user Key) [32]byte {
	at, _ := r.find(user)
	if i := r.invitation(r.Users[at].Via); i >= 0 && r.isSteward(r.Invitations[i].By) {
		return r.Invitations[i].Commitment
	}
	return [32]byte{}
}

func pseudonymMessage(cluster ident.ClusterID, from, to ident.AccountID) []byte {
	return slices.Concat([]byte(labelPseudonym), cluster[:], from[:], to[:])
}

// ProvePseudonym returns the proof with which the account from shows the account to that it has an admission key.
func ProvePseudonym(key private.SigningKey, cluster ident.ClusterID, from, to ident.AccountID) []byte {
	public, sig := key.Public(), key.Sign(pseudonymMessage(cluster, from, to))
	return append(public[:], sig[:]...)
}

// OpenPseudonym returns the key that the output of ProvePseudonym proves, or false.
func OpenPseudonym(proof []byte, cluster ident.ClusterID, from, to ident.AccountID) (Key, bool) {
	if len(proof) != ed25519.PublicKeySize+ed25519.SignatureSize {
		return Key{}, false
	}
	key := Key(proof)
	return key, ed25519.Verify(key[:], pseudonymMessage(cluster, from, to), proof[len(key):])
}
