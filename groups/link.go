package groups

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"io"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

// LinkPrefix begins the text of a link.
const LinkPrefix = "starling:group/"

// LinkLife is the maximum lifetime of a link, which is that of the stored invitation.
const LinkLife = 30 * 24 * time.Hour

const (
	pinSize   = 16
	linkSize  = 1 + 32 + pinSize + 2
	linkChars = len(LinkPrefix) + pasted.GroupLinkChars

	linkAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

	linkPlain = 1600 // an invitation with the longest name has 1,537 bytes
	linkBlob  = 1 + 24 + linkPlain + 16
)

// Link locates and decrypts an invitation that is stored in a mailbox of its own. The mailbox and keys derive
// from the invitation's seed. Anyone with the link can overwrite the invitation, so the link also holds a pin
// of its contents.
type Link struct {
	private.Redacted
	seed secret
	pin  [pinSize]byte
}

// NewLink rebuilds a link from the invitation's seed and the pin.
func NewLink(seed private.Key, pin [16]byte) *Link { return &Link{seed: secretOf(seed), pin: pin} }

// Link returns a link that is pinned to exactly this invitation.
func (i *Invitation) Link() *Link { return NewLink(i.seed.key(), pinOf(i.Encode())) }

func pinOf(invitation []byte) (pin [pinSize]byte) {
	sum := hash(labelLinkPin, invitation)
	copy(pin[:], sum[:])
	return pin
}

// Pin returns the link's pin, a hash of the invitation.
func (l *Link) Pin() [16]byte { return l.pin }

// MailboxKey returns the seed of the key that signs the genesis of the link's mailbox.
func (l *Link) MailboxKey() private.Key { return derive(l.seed.b[:], nil, labelLinkMailbox).key() }

// Authority returns the seed of the key that signs everything else in the mailbox.
func (l *Link) Authority() private.Key { return derive(l.seed.b[:], nil, labelLinkAuthority).key() }

// Mailbox returns the mailbox that stores the invitation.
func (l *Link) Mailbox() ident.MailboxID {
	k := secretOf(l.MailboxKey())
	return ident.MailboxID(k.public())
}

// Seal encrypts the link's invitation, padded to a fixed size. Errors: Invalid (the link is for another
// invitation), Internal (rng failed).
func (l *Link) Seal(rng io.Reader, in *Invitation) ([]byte, error) {
	b := in.Encode()
	if pinOf(b) != l.pin || !in.seed.equal(&l.seed) {
		return nil, fault.New(fault.Invalid, "seal group link", "the link leads to another invitation")
	}
	plain := make([]byte, linkPlain)
	binary.BigEndian.PutUint16(plain, uint16(len(b)))
	copy(plain[2:], b)
	key := derive(l.seed.b[:], nil, labelLinkKey)
	box, err := key.seal(rng, l.bound(), plain)
	return append([]byte{formatVersion}, box...), err
}

// Open decrypts the invitation from the link's mailbox; raw is its encoding. Errors: Corrupt (it does not
// match the pin).
func (l *Link) Open(blob []byte) (in *Invitation, raw []byte, err error) {
	bad := fault.New(fault.Corrupt, "open group link",
		"the stored invitation does not match the link, so somebody replaced it: ask for a new link")
	if len(blob) != linkBlob || blob[0] != formatVersion {
		return nil, nil, bad
	}
	key := derive(l.seed.b[:], nil, labelLinkKey)
	plain, err := key.open("open group link", l.bound(), blob[1:])
	if err != nil {
		return nil, nil, bad
	}
	n := int(binary.BigEndian.Uint16(plain))
	if n > linkPlain-2 || !zeros(plain[2+n:]) {
		return nil, nil, bad
	}
	raw = plain[2 : 2+n]
	if pinOf(raw) != l.pin {
		return nil, nil, bad
	}
	if in, err = DecodeInvitation(raw); err != nil || !in.seed.equal(&l.seed) {
		return nil, nil, bad
	}
	return in, raw, nil
}

func (l *Link) bound() []byte {
	m := l.Mailbox()
	return concat(labelLinkBlob, m[:])
}

// Text returns the link in the secret, 83-character form that people share.
func (l *Link) Text() string {
	b := append([]byte{formatVersion}, l.seed.b[:]...)
	b = append(b, l.pin[:]...)
	return LinkPrefix + base64.RawURLEncoding.EncodeToString(append(b, linkSum(b)...))
}

func linkSum(b []byte) []byte {
	sum := hash(labelLinkText, b)
	return sum[:2]
}

// ParseLink parses the output of Text, also within a pasted text that has no other link. Errors: Invalid.
func ParseLink(text string) (*Link, error) {
	invalid := func(format string, args ...any) (*Link, error) {
		return nil, fault.New(fault.Invalid, "read group link", format, args...).Because(reason.BrokenLink)
	}
	text, err := pasted.Link(text)
	if err != nil {
		return nil, err
	}
	coded, ok := pasted.CutPrefix(text, LinkPrefix)
	if !ok {
		return invalid("the link does not begin with %s", LinkPrefix)
	}
	for i, r := range []rune(coded) {
		if !strings.ContainsRune(linkAlphabet, r) {
			return invalid("character %d, %q, is invalid: copy the link again",
				len(LinkPrefix)+i+1, r)
		}
	}
	b, err := base64.RawURLEncoding.DecodeString(coded)
	switch {
	case err != nil || len(b) != linkSize:
		return invalid("it has %d characters, want %d: copy all of it", len(LinkPrefix)+len(coded), linkChars)
	case b[0] != formatVersion:
		return invalid("the link has version %d, and this program supports %d: upgrade it", b[0],
			formatVersion)
	case !bytes.Equal(linkSum(b[:linkSize-2]), b[linkSize-2:]):
		return invalid("the link's checksum does not match: copy the link again")
	}
	return NewLink(private.KeyOf([32]byte(b[1:33])), [pinSize]byte(b[33:33+pinSize])), nil
}
