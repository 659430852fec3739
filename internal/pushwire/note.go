package pushwire

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/subtle"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/envelope"
)

// A note begins with an encrypted preview. In a group, the writer's signature, the writer's mark and the marks of those who are
// mentioned follow. In a direct message, the preview's key follows, once for each device of the recipient.
const (
	sealedSize = 128
	markSize   = callAt - senderAt
	writerAt   = sealedSize + ed25519.SignatureSize
	mentionsAt = writerAt + markSize

	// PassedNoteSize is the size of the part of a note that a push message has.
	PassedNoteSize = mentionsAt
	// MaxReaders is the number of devices for which the note of a direct message can be encrypted.
	MaxReaders = (writerAt - sealedSize) / len(Key{})
	// MaxPreview is the size in bytes of the longest text in a note, which also holds its kind and the cipher's tag.
	MaxPreview = sealedSize - 1 - 16
)

// A Preview is what a notification shows of a message. The zero value shows nothing.
type Preview struct {
	Kind PreviewKind
	Text string // the beginning of the text, the caption or the question
}

// PreviewKind is the kind of a message. The numbers are part of the format.
type PreviewKind uint8

// The kinds.
const (
	NoPreview PreviewKind = iota
	TextPreview
	PhotoPreview
	VoicePreview
	PollPreview
	VideoPreview
	FilePreview
	LocationPreview
)

// Randomness is fresh for each note. It fills what the note does not use, so that nodes cannot tell what that is.
type Randomness struct {
	Filler [envelope.LongNoteSize]byte
	Key    Key
}

// contentKey returns the key of a preview in a group, and the pad of that key in a direct message.
func contentKey(day Key, t envelope.Tag) Key { return Key(mac(day[:], labelNote, t[:SenderTagSize])) }

// seal encrypts p to the start of note. A text that is too long is cut, and ends in an ellipsis.
func (p Preview) seal(note []byte, key Key) {
	const ellipsis = "…"
	text := p.Text
	if len(text) > MaxPreview {
		text = strings.ToValidUTF8(text[:MaxPreview-len(ellipsis)], "") + ellipsis
	}
	var plain [1 + MaxPreview]byte
	plain[0] = byte(p.Kind)
	copy(plain[1:], text)
	block, _ := aes.NewCipher(key[:]) // fails only for other key sizes
	aead, _ := cipher.NewGCM(block)   // or block sizes
	aead.Seal(note[:0], zeroNonce[:], plain[:], nil)
}

// DirectNote returns the note of a direct message with tag t. readers has today's keys of at most MaxReaders devices. Without
// any, the note is random.
func DirectNote(random *Randomness, t envelope.Tag, p Preview, readers []Key) []byte {
	note := slices.Clone(random.Filler[:envelope.NoteSize])
	if len(readers) == 0 || p.Kind == NoPreview {
		return note
	}
	p.seal(note, random.Key)
	for i, day := range readers {
		pad := contentKey(day, t)
		subtle.XORBytes(note[sealedSize+i*len(pad):], pad[:], random.Key[:])
	}
	return note
}

// A GroupNote describes a group's message for the members' browsers and their push nodes.
type GroupNote struct {
	Preview   Preview
	Day       Key   // the group's note key of today
	Writer    Key   // see WriterKey
	Mentioned []Key // see MentionKey; at most 101
}

// Seal returns the note of a message with tag t. sign returns the writer's signature.
func (n GroupNote) Seal(random *Randomness, t envelope.Tag, sign func([]byte) []byte) []byte {
	size := envelope.NoteSize
	if mentionsAt+len(n.Mentioned)*markSize > size {
		size = envelope.LongNoteSize
	}
	note := slices.Clone(random.Filler[:size])
	if n.Preview.Kind != NoPreview {
		n.Preview.seal(note, contentKey(n.Day, t))
	}
	copy(note[sealedSize:], sign(slices.Concat(n.Writer[:], t[:SenderTagSize], note[:sealedSize])))
	copy(note[writerAt:], n.Writer.mac(t))
	for i, member := range n.Mentioned {
		copy(note[mentionsAt+i*markSize:], member.mac(t))
	}
	return note
}

// isMentioned reports whether a signal mentions the member whose mention key is k.
func (k Key) isMentioned(s Signal) bool {
	if k == (Key{}) || len(s.Note) == 0 {
		return false
	}
	if s.ToAll {
		return true
	}
	sum := k.mac(s.Tag)
	for mark := range slices.Chunk(s.Note[mentionsAt:], markSize) {
		if hmac.Equal(mark, sum) {
			return true
		}
	}
	return false
}
