// Package username implements the spelling rules, keys and records of usernames.
//
// A username is a mailbox. Its keys are derived from the name with Argon2id, so that everybody who knows the
// name can read its record and a node can only guess. The record is signed by the account that it names.
//
// The package is pure. The layouts are in docs/internals/formats.
package username

import (
	"crypto/hkdf"
	"crypto/sha256"
	"strings"
	"unicode"

	"golang.org/x/crypto/argon2"
	"golang.org/x/text/width"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
)

// The length of a name, in characters.
const (
	MinLength = 3
	MaxLength = 32
)

// Name is a valid username in lower case, without the leading @.
type Name string

// Parse validates a name as a user typed it. It ignores case, a leading @, surrounding spaces and the
// punctuation of a sentence, and takes full-width characters for their ASCII forms. Errors: Invalid.
func Parse(typed string) (Name, error) {
	const op, rule = "read username", "use 3 to 32 of the characters a-z, 0-9, _ and -"
	s := strings.TrimPrefix(unpad(typed), "@")
	for _, r := range s {
		switch {
		case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9', r == '_', r == '-':
		case unicode.IsSpace(r):
			return "", fault.New(fault.Invalid, op, "it contains a space; %s", rule).Because(reason.BadUsername)
		case r > unicode.MaxASCII: // the code point exposes a look-alike
			return "", fault.New(fault.Invalid, op, "it contains %q (%U); %s", r, r, rule).Because(reason.BadUsername)
		default:
			return "", fault.New(fault.Invalid, op, "it contains %q; %s", r, rule).Because(reason.BadUsername)
		}
	}
	if len(s) < MinLength || len(s) > MaxLength {
		return "", fault.New(fault.Invalid, op, "its length is %d; %s", len(s), rule).Because(reason.BadUsername)
	}
	return Name(strings.ToLower(s)), nil
}

// Punctuation that can precede and follow a name in a sentence.
const (
	opening = `([<"'“‘«「`
	closing = `)]>"'”’»」.,;:!?…。、`
)

// unpad removes the characters around a typed name that cannot belong to it.
func unpad(typed string) string {
	s := strings.TrimFunc(width.Fold.String(typed), isPadding)
	if marked := strings.TrimLeft(s, opening); strings.HasPrefix(marked, "@") {
		s = marked
	}
	return strings.TrimRightFunc(s, func(r rune) bool { return isPadding(r) || strings.ContainsRune(closing, r) })
}

// isPadding also covers the invisible marks that come along when a name is copied from a page or a chat.
func isPadding(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// HasMark reports whether typed begins with the @ that marks a username.
func HasMark(typed string) bool { return strings.HasPrefix(unpad(typed), "@") }

// Expanding "m" instead of contracting "rn" gives overlapping spellings such as "vw" and "wv" one skeleton.
var confusables = strings.NewReplacer("m", "rn", "w", "vv", "0", "o", "1", "l", "_", "-")

// Skeleton returns the text that all confusable spellings of n share. It has at most 64 bytes.
func (n Name) Skeleton() string { return confusables.Replace(string(n)) }

// Keys are the keys of a name in one cluster.
type Keys struct {
	private.Redacted
	Mailbox ident.MailboxID
	Claim   private.SigningKey // signs the genesis of the mailbox, and nothing else

	skeleton string
	record   private.Key
}

// The cost of testing one guess. Changing it moves every name to another mailbox.
const (
	argonPasses = 2
	argonKiB    = 32 << 10
)

const (
	labelSeed   = "starling/v1/name-seed\x00"
	labelRecord = "starling/v1/name-record\x00"
)

// Keys derives the keys of n. It takes 32 MiB and some tens of milliseconds.
func (n Name) Keys(cluster ident.ClusterID) *Keys { return n.KeysWith(cluster, argon2.IDKey) }

// KeysWith is Keys with another implementation of argon2.IDKey.
func (n Name) KeysWith(cluster ident.ClusterID,
	idKey func(password, salt []byte, passes, kib uint32, lanes uint8, size uint32) []byte) *Keys {
	k := &Keys{skeleton: n.Skeleton()}
	seed := idKey([]byte(k.skeleton), append([]byte(labelSeed), cluster[:]...), argonPasses, argonKiB, 1, private.Size)
	expand := func(use string) private.Key {
		key, _ := hkdf.Expand(sha256.New, seed, use, private.Size) // fails only for a longer key
		return private.KeyOf([private.Size]byte(key))
	}
	k.Claim, k.record = expand("claim").Signing(), expand("record")
	k.Mailbox = envelope.NameMailbox(k.Claim.Public())
	return k
}
