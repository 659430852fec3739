package pushtest

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"slices"

	"github.com/starling-swarm/starling/internal/pushwire"
)

// This file reads notes as docs/internals/formats/push.md describes them, and as a service worker does.

const sealedSize, signedTo = 128, 192

func labelled(label string, parts ...[]byte) []byte {
	return append([]byte("starling/v1/"+label+"\x00"), slices.Concat(parts...)...)
}

func macOf(key, data []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(data)
	return h.Sum(nil)
}

// SignedBy reports whether the mark's note is that of the group member with these keys.
func (m Mark) SignedBy(writerKey []byte, signing ed25519.PublicKey) bool {
	return len(m.Note) >= pushwire.PassedNoteSize &&
		bytes.HasPrefix(m.Note[signedTo:], macOf(writerKey, labelled("push-tag", m.Tag[:8]))[:4]) &&
		ed25519.Verify(signing, labelled("group-note-sign", writerKey, m.Tag, m.Note[:sealedSize]), m.Note[sealedSize:signedTo])
}

// Open decrypts the mark's preview with a day's key.
func (m Mark) Open(day []byte) (p pushwire.Preview, ok bool) {
	if len(m.Note) < pushwire.PassedNoteSize {
		return p, false
	}
	pad := macOf(day, labelled("push-note", m.Tag))[:16]
	keys := [][]byte{pad}
	for wrapped := range slices.Chunk(m.Note[sealedSize:signedTo], len(pad)) {
		key := make([]byte, len(pad))
		subtle.XORBytes(key, pad, wrapped)
		keys = append(keys, key)
	}
	for _, key := range keys {
		block, _ := aes.NewCipher(key) // fails only for other key sizes
		aead, _ := cipher.NewGCM(block)
		if plain, err := aead.Open(nil, make([]byte, aead.NonceSize()), m.Note[:sealedSize], nil); err == nil {
			return pushwire.Preview{Kind: pushwire.PreviewKind(plain[0]), Text: string(bytes.TrimRight(plain[1:], "\x00"))}, true
		}
	}
	return p, false
}
