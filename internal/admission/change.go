// Package admission decides who may use a cluster that admits users by invitation only.
//
// A user is an admission key. It is derived from the recovery phrase, and nobody without the phrase or one of
// the account's devices can link it to the account or its mailbox. A client proves the key to its guard with
// a Pass. The guard looks it up in the Roster, which the directory's Raft group replicates and which changes
// only by signed Changes. A Link carries the secret of an invitation. A steward is a user who may list the others, and
// give a few Orders about them.
//
// The package is pure. Layouts: docs/internals/formats/directory.md, "Users and invitations".
package admission

import (
	"crypto/ed25519"
	"encoding/hex"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	formatVersion = 1
	labelChange   = "starling/v1/admission-change\x00"
	labelPass     = "starling/v1/admission-pass\x00"
	maxTime       = 1 << 47
)

// MaxText is the size in bytes of the longest label or reason.
const MaxText = 128

// A Key is the Ed25519 public key of a user, an invitation or the cluster's admin.
type Key [32]byte

// ID returns the first digits of k, by which operators name it.
func (k Key) ID() string { return hex.EncodeToString(k[:6]) }

// Verb is the kind of a Change.
type Verb uint8

// The verbs.
const (
	Invite   Verb = 1 // the admin or a user creates the invitation Subject
	Withdraw Verb = 2 // the admin or its maker ends the invitation Subject
	Redeem   Verb = 3 // a new user presents the invitation Subject
	Register Verb = 4 // a user enters without an invitation, while the cluster allows that
	Sponsor  Verb = 5 // a user admits Subject, a device that is being linked, for a short time
	Revoke   Verb = 6 // the admin excludes the user Subject
	Leave    Verb = 7 // a new user whose account was not kept returns the invitation
	Devices  Verb = 8 // a device of the user Subject lists the account's devices, or names its keeper
	Reclaim  Verb = 9 // the keeper of the user Subject lists its devices and retires its key

	Set            Verb = 10 // the admin gives the user Subject a label, and allows inviting if Uses is 1
	InviteInviters Verb = 11 // the admin creates the invitation Subject, whose users may invite

	// Ask changes nothing. It is refused if a new user would be, with the invitation Subject, which signs, or with none.
	Ask Verb = 12

	// The verbs from here on need directory.StewardProtocol.
	Appoint       Verb = 13 // the admin makes the user Subject a steward if Uses is 1, and otherwise ends that
	InviteSteward Verb = 14 // the admin creates the invitation Subject, whose user is a steward
	Reverse       Verb = 15 // the admin reverses the order Subject
	InviteAsking  Verb = 16 // a steward creates the invitation Subject, which asks for its users' pseudonyms

	// A steward's orders about the user Subject.
	Remove  Verb = 17
	Readmit Verb = 18 // undoes Remove
	Allow   Verb = 19 // lets the user invite
	Forbid  Verb = 20 // undoes Allow

	// RedeemListing is Redeem for an account that exists. It lists the account's devices in the same step, so that a removed one
	// never has the invitation's rights. It needs directory.RightsProtocol.
	RedeemListing Verb = 21
)

// A Change is a request to change the roster of one cluster. Applying it twice has the effect of applying it
// once, so it needs no serial.
type Change struct {
	Verb    Verb
	Cluster ident.ClusterID
	Actor   Key // set by Sign
	Subject Key
	// Time is the expiry for Invite and Sponsor. For Revoke it is the user's JoinedAt, so that the change
	// cannot be replayed against a user who was invited again. For a list of devices it is when the account's
	// generation began, so that an older list cannot replace a newer one. For Set and Appoint it orders the changes of a
	// user. For a steward's order it is when that was given.
	Time unixms.Time
	Uses uint16 // of an invitation; for Revoke, ForgetDevices or 0
	Text string // a label, or the reason for Revoke

	Keeper Key   // of Devices and Reclaim; zero: not known
	User   Key   // of RedeemListing: the user for whom Actor signs
	Keys   []Key // of all three: at most MaxDevices

	// Of a steward's verbs only.
	Steward Key      // the user for whom Actor signs
	Digest  [32]byte // for InviteAsking, the link's Commitment; for an order, see Entry.Order
}

// ForgetDevices is the Uses of a Revoke that also discards the user's devices and keeper, which a thief may have named.
const ForgetDevices = 1

func (c *Change) bySteward() bool { return c.Verb >= InviteAsking && c.Verb <= Forbid }

func (c *Change) listsDevices() bool {
	return c.Verb == Devices || c.Verb == Reclaim || c.Verb == RedeemListing
}

// listedWith returns the field that precedes the keys of a list of devices.
func (c *Change) listedWith() *Key {
	if c.Verb == RedeemListing {
		return &c.User
	}
	return &c.Keeper
}

// Sign returns the encoding of c, signed by actor. To redeem an invitation, use the methods of Link.
func (c Change) Sign(actor private.SigningKey) []byte {
	c.Actor = actor.Public()
	return signed(c.body(), actor)
}

func signed(body []byte, keys ...private.SigningKey) []byte {
	message := append([]byte(labelChange), body...)
	for _, k := range keys {
		sig := k.Sign(message)
		body = append(body, sig[:]...)
	}
	return body
}

func (c *Change) body() []byte {
	var b cryptobyte.Builder
	b.AddUint8(formatVersion)
	b.AddUint8(uint8(c.Verb))
	b.AddBytes(c.Cluster[:])
	b.AddBytes(c.Actor[:])
	b.AddBytes(c.Subject[:])
	b.AddUint64(uint64(c.Time))
	b.AddUint16(c.Uses)
	b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(c.Text)) })
	if c.listsDevices() {
		b.AddBytes(c.listedWith()[:])
		b.AddUint8(uint8(len(c.Keys)))
		for _, k := range c.Keys {
			b.AddBytes(k[:])
		}
	}
	if c.bySteward() {
		b.AddBytes(c.Steward[:])
		b.AddBytes(c.Digest[:])
	}
	return b.BytesOrPanic()
}

// OpenChange decodes a change and verifies its signatures. Errors: Invalid, Unauthenticated.
func OpenChange(p []byte) (*Change, error) {
	const op = "read change of the roster"
	in, c := cryptobyte.String(p), new(Change)
	var version uint8
	ok := in.ReadUint8(&version) && version == formatVersion && in.ReadUint8((*uint8)(&c.Verb)) &&
		in.CopyBytes(c.Cluster[:]) && in.CopyBytes(c.Actor[:]) && in.CopyBytes(c.Subject[:]) &&
		readTime(&in, &c.Time) && in.ReadUint16(&c.Uses) && readText(&in, &c.Text)
	if ok && c.listsDevices() {
		ok = c.readDevices(&in)
	}
	if ok && c.bySteward() {
		ok = in.CopyBytes(c.Steward[:]) && in.CopyBytes(c.Digest[:])
	}
	if !ok {
		return nil, fault.New(fault.Invalid, op, "is malformed")
	}
	signers := []Key{c.Actor}
	if c.Verb == Redeem || c.Verb == RedeemListing {
		signers = append(signers, c.Subject)
	}
	if len(in) != len(signers)*ed25519.SignatureSize {
		return nil, fault.New(fault.Invalid, op, "is malformed")
	}
	message := append([]byte(labelChange), p[:len(p)-len(in)]...)
	for i, k := range signers {
		if !ed25519.Verify(k[:], message, in[i*ed25519.SignatureSize:][:ed25519.SignatureSize]) {
			return nil, fault.New(fault.Unauthenticated, op, "a signature is wrong")
		}
	}
	return c, nil
}

func (c *Change) readDevices(in *cryptobyte.String) bool {
	var n uint8
	if !in.CopyBytes(c.listedWith()[:]) || !in.ReadUint8(&n) || n > MaxDevices {
		return false
	}
	for range n {
		var k Key
		if !in.CopyBytes(k[:]) {
			return false
		}
		c.Keys = append(c.Keys, k)
	}
	return true
}

func readTime(in *cryptobyte.String, t *unixms.Time) bool {
	var n uint64
	ok := in.ReadUint64(&n) && n <= maxTime
	*t = unixms.Time(n)
	return ok
}

func readText(in *cryptobyte.String, s *string) bool {
	var b cryptobyte.String
	ok := in.ReadUint16LengthPrefixed(&b) && len(b) <= MaxText
	*s = string(b)
	return ok
}

// Pass returns the proof of an admission key for one guard. It travels only inside TLS to that guard, which
// cannot use it at any other node.
func Pass(key private.SigningKey, guard ident.NodeID) []byte {
	public, sig := key.Public(), key.Sign(append([]byte(labelPass), guard[:]...))
	return append(public[:], sig[:]...)
}

// OpenPasses returns the keys that one pass, or two in a row, prove to guard; nil if any is not valid.
func OpenPasses(passes []byte, guard ident.NodeID) (keys []Key) {
	const size = ed25519.PublicKeySize + ed25519.SignatureSize
	if len(passes) != size && len(passes) != 2*size {
		return nil
	}
	for pass := range slices.Chunk(passes, size) {
		k := Key(pass[:ed25519.PublicKeySize])
		if !ed25519.Verify(k[:], append([]byte(labelPass), guard[:]...), pass[len(k):]) {
			return nil
		}
		keys = append(keys, k)
	}
	return keys
}
