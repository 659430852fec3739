package pushwire

import (
	"crypto/hmac"
	"crypto/sha256"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// A Key recognizes tags. Without it they look random.
type Key [16]byte

func mac(key []byte, label string, data []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(label))
	h.Write(data)
	return h.Sum(nil)
}

// SenderKey returns the key of an account's tags in one conversation. secret is known only to its devices.
func SenderKey(secret private.Key, conversation ident.PeerKey) Key {
	b := secret.Reveal()
	return Key(mac(b[:], labelKey, conversation[:]))
}

// InboxCallKey returns the key that marks calls to the account with this access key.
func InboxCallKey(access private.Key) Key {
	b := access.Reveal()
	return Key(mac(b[:], labelKey, nil))
}

// GroupCallKey returns the key that marks calls in a group. Nodes know a group's mailbox, but not its ID.
func GroupCallKey(id ident.GroupID) Key { return Key(mac(id[:], labelKey, nil)) }

// JoinKey returns the key that takes the place of the sender's in a direct message about joining a group, so that the
// recipient's browser can name the group.
func JoinKey(id ident.GroupID) Key { return Key(mac(id[:], labelKey, []byte("join"))) }

// WriterKey returns the key that marks a member's notes in a group. signing is the member's public key there, which only
// readers of the group's log know.
func WriterKey(id ident.GroupID, signing [32]byte) Key {
	return Key(mac(id[:], labelKey, append([]byte("writer"), signing[:]...)))
}

// MentionKey returns the key that marks the notes that mention a member.
func MentionKey(id ident.GroupID, signing [32]byte) Key {
	return Key(mac(id[:], labelKey, append([]byte("mention"), signing[:]...)))
}

// A tag is a nonce, a MAC of it under the sender's key, and another under the call key.
const (
	senderAt = 8
	callAt   = 12
)

// SenderTagSize is the size of the part of a tag that tells its sender to a holder of that sender's key.
const SenderTagSize = callAt

func (k Key) mac(t envelope.Tag) []byte { return mac(k[:], labelTag, t[:senderAt])[:callAt-senderAt] }

// NewTag returns the tag of a message, which is a call unless call is nil. random must be fresh.
func NewTag(random [16]byte, sender Key, call *Key) envelope.Tag {
	t := envelope.Tag(random)
	copy(t[senderAt:], sender.mac(t))
	if call != nil {
		copy(t[callAt:], call.mac(t))
	}
	return t
}

// marks reports whether k is the sender key of a signal's tag, or the writer key of its note.
func (k Key) marks(s Signal) bool {
	sum := k.mac(s.Tag)
	return hmac.Equal(s.Tag[senderAt:callAt], sum) || len(s.Note) > 0 && hmac.Equal(s.Note[writerAt:mentionsAt], sum)
}

func (k Key) calls(t envelope.Tag) bool { return k != Key{} && hmac.Equal(t[callAt:], k.mac(t)) }

// OwnerSize is the size of the prefix that all of an account's entries in a mailbox share.
const OwnerSize = 8

// Owner returns the prefix of an account's entries in the mailbox of a peer, which is a group or the account. By it a
// group's admins find the registrations of former members.
func Owner(peer ident.PeerKey, account ident.AccountID) [OwnerSize]byte {
	return [OwnerSize]byte(mac(peer[:], labelEntry, account[:]))
}

// Entry returns the key under which a device is registered in the mailbox of a peer. Only the account's devices know
// its ID, so other members cannot replace the registration.
func Entry(peer ident.PeerKey, account ident.AccountID, device ident.DeviceID) (key [envelope.KeySize]byte) {
	owner := Owner(peer, account)
	copy(key[:], owner[:])
	copy(key[OwnerSize:], mac(device[:], labelEntry, peer[:]))
	return key
}
