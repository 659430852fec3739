package admission

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"io"
	"strings"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/pasted"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	linkPrefix = "starling:invite/"
	labelToken = "starling/v1/admission-token\x00"
	tokenTerms = 8 + 2          // expiry, uses
	tokenBody  = tokenTerms + 6 // and the start of the invitation's key
	tokenSize  = tokenBody + 16

	// groupsVersion is the format of a link that has Groups.
	groupsVersion = 2
	// namedVersion is that of a link with an InviterName and no Groups.
	namedVersion = 3
	// groupPrefix begins the text of a group's link. The rest is base64url.
	groupPrefix = "starling:group/"
)

// MaxLinkGroups limits Link.Groups, so that a phone can still scan the link.
const MaxLinkGroups = 8

// A Link is an invitation as its holder has it: the way to the cluster, and the secret to enter it.
type Link struct {
	Cluster directory.Link
	Secret  private.Key
	// Inviter and Token are set in a user's link. No node sees them.
	Inviter ident.AccountID
	Token   []byte
	// Groups holds links of groups that a user's invitation leads to.
	Groups []string
	// The names are the maker's claims. GroupNames is empty or has one for each of Groups.
	InviterName string
	GroupNames  []string
}

// Key returns the key by which the roster knows the invitation.
func (l *Link) Key() Key { return l.Secret.Signing().Public() }

// Admits reports whether l, which may be nil, was entered in the roster. Otherwise its token names NoAdmission, and it
// leads only to its maker and groups.
func (l *Link) Admits() bool {
	if l == nil {
		return false
	}
	mark := l.NoAdmission()
	return l.Token == nil || !bytes.HasPrefix(mark[:], l.Token[tokenTerms:tokenBody])
}

// NoAdmission returns the subject for the token of a link that is not entered in the roster.
func (l *Link) NoAdmission() Key {
	key := l.Key()
	key[0] ^= 0xff
	return key
}

// Terms returns the expiry and the number of uses that a user's link states. They are zero for the operator's.
func (l *Link) Terms() (until unixms.Time, uses uint16) {
	if l.Token == nil {
		return 0, 0
	}
	return termsOf(l.Token)
}

func termsOf(token []byte) (until unixms.Time, uses uint16) {
	return unixms.Time(binary.BigEndian.Uint64(token)), binary.BigEndian.Uint16(token[8:])
}

// Expired reports whether a user's link states an expiry that has passed.
func (l *Link) Expired(now unixms.Time) bool {
	until, _ := l.Terms()
	return l.Token != nil && now >= until
}

// NewLink returns a link with a new secret, and the change that makes it valid once it is signed and applied.
// Errors: Internal (rng failed).
func NewLink(rng io.Reader, cluster directory.Link, label string, uses uint16, until unixms.Time) (*Link,
	Change, error) {
	secret, err := private.Draw(rng)
	return &Link{Cluster: cluster, Secret: secret}, Change{Verb: Invite, Cluster: cluster.ID,
		Subject: secret.Signing().Public(), Time: until, Uses: uses, Text: label}, err
}

// Redeem returns the signed change that admits user by this invitation.
func (l *Link) Redeem(user private.SigningKey) []byte {
	invitation := l.Secret.Signing()
	c := Change{Verb: Redeem, Cluster: l.Cluster.ID, Actor: user.Public(), Subject: invitation.Public()}
	return signed(c.body(), user, invitation)
}

// RedeemListing is Redeem for an account that exists. actor is its admission key, user, or the key of one of its devices. devices
// has the keys of all of them since the time listedAt, or is empty if the account has never removed one.
func (l *Link) RedeemListing(actor private.SigningKey, user Key, devices []Key, listedAt unixms.Time) []byte {
	invitation := l.Secret.Signing()
	c := Change{Verb: RedeemListing, Cluster: l.Cluster.ID, Actor: actor.Public(), Subject: invitation.Public(), User: user,
		Keys: devices, Time: listedAt}
	return signed(c.body(), actor, invitation)
}

// Text returns the link as people pass it on. It contains the secret.
func (l *Link) Text() string {
	var b cryptobyte.Builder
	secret := l.Secret.Reveal()
	version := uint8(formatVersion)
	if len(l.Groups) > 0 {
		version = groupsVersion
	} else if l.InviterName != "" {
		version = namedVersion
	}
	b.AddUint8(version)
	b.AddBytes(secret[:])
	l.Cluster.Append(&b)
	if l.Token != nil {
		b.AddBytes(l.Inviter[:])
		b.AddBytes(l.Token)
	}
	if version >= groupsVersion {
		b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(l.caption())) })
		for _, text := range l.Groups {
			raw, _ := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(text, groupPrefix)) // this program made it
			b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(raw) })
		}
	}
	return directory.LinkText(linkPrefix, b.BytesOrPanic())
}

// readGroups reads the end of a link of groupsVersion or namedVersion.
func (l *Link) readGroups(in *cryptobyte.String, version uint8) bool {
	var name, raw cryptobyte.String
	if !in.ReadUint16LengthPrefixed(&name) {
		return false
	}
	for len(l.Groups) < MaxLinkGroups && in.ReadUint8LengthPrefixed(&raw) {
		l.Groups = append(l.Groups, groupPrefix+base64.RawURLEncoding.EncodeToString(raw))
	}
	l.setCaption(string(name))
	if version == namedVersion {
		return len(l.Groups) == 0
	}
	return len(l.Groups) > 0
}

// IsLink reports whether s claims to be an invitation.
func IsLink(s string) bool {
	_, ok := pasted.CutPrefix(s, linkPrefix)
	return ok
}

// ParseLink reads the output of Text, also as it is copied out of a message. Errors: Invalid.
func ParseLink(s string) (*Link, error) {
	const op = "read invitation"
	in, err := directory.LinkBody(op, linkPrefix, s)
	if err != nil {
		return nil, err
	}
	l := new(Link)
	var version uint8
	var secret [private.Size]byte
	if in.ReadUint8(&version) && version > namedVersion {
		return nil, fault.Newer(op, int(version), namedVersion)
	}
	ok := version != 0 && in.CopyBytes(secret[:]) && l.Cluster.Read(&in)
	if hasInviter := !in.Empty(); hasInviter {
		ok = ok && in.CopyBytes(l.Inviter[:]) && in.ReadBytes(&l.Token, tokenSize)
	}
	if version >= groupsVersion {
		ok = ok && l.readGroups(&in, version)
	}
	if !ok || !in.Empty() {
		return nil, fault.New(fault.Invalid, op, "is malformed").Because(reason.BrokenLink)
	}
	l.Secret = private.KeyOf(secret)
	return l, nil
}

// Token returns what the holder of a user's invitation sends to that user to become a contact. Each of the
// user's devices can verify it without having seen the invitation. user is the account's token key.
func Token(user private.SigningKey, invite Change) []byte {
	body := binary.BigEndian.AppendUint64(nil, uint64(invite.Time))
	body = binary.BigEndian.AppendUint16(body, invite.Uses)
	return authenticate(user, append(body, invite.Subject[:6]...))
}

// OpenToken returns the expiry and the number of uses of a token, and whether user made it.
func OpenToken(user private.SigningKey, token []byte) (until unixms.Time, uses uint16, ok bool) {
	if len(token) != tokenSize || !hmac.Equal(token, authenticate(user, token[:tokenBody])) {
		return 0, 0, false
	}
	until, uses = termsOf(token)
	return until, uses, true
}

func authenticate(user private.SigningKey, body []byte) []byte {
	seed := user.Seed().Reveal()
	mac := hmac.New(sha256.New, seed[:])
	mac.Write([]byte(labelToken))
	mac.Write(body)
	return mac.Sum(body[:tokenBody:tokenBody])[:tokenSize]
}

// CheckInvitation validates what a person asks of a new invitation. Errors: Invalid.
func CheckInvitation(label string, uses int, life, maxLife time.Duration) error {
	const op = "create invitation"
	switch {
	case uses < 1 || uses > MaxUsers:
		return fault.New(fault.Invalid, op, "%d uses, want 1 to %d", uses, MaxUsers)
	case life <= 0 || life > maxLife:
		return fault.New(fault.Invalid, op, "lifetime of %v, want more than 0 and at most %d days", life,
			maxLife/day)
	}
	return CheckText(op, label)
}

// CheckText validates a label or a reason. Errors: Invalid.
func CheckText(op, text string) error {
	if len(text) > MaxText || plain.Line(text) != text {
		return fault.New(fault.Invalid, op, "%.40q is not one line of at most %d bytes", text, MaxText)
	}
	return nil
}
