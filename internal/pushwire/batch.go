// Package pushwire defines what clients, swarms and push nodes exchange for push notifications.
//
// A device's Registration is stored in each mailbox that should notify it, encrypted to a few push nodes. A sender
// adds a tag to the store of a message. If the device does not fetch that message, the swarm's leader passes the tag
// and the registration to a push node in a Batch. The push node decrypts the registration, and uses its keys to tell
// from the tag whether the message is a call, or from a sender to ignore. A note beside the tag shows the push node
// whether a group's message mentions the user, and has a preview that only the user's browser can decrypt.
//
// The package is pure; crypto/hpke draws its own randomness. Layouts: docs/internals/formats/push.md, section 13.
package pushwire

import (
	"crypto/sha256"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

const (
	labelScope  = "starling/v1/push-scope\x00"
	labelWrap   = "starling/v1/push-wrap\x00"
	labelKey    = "starling/v1/push-key\x00"
	labelTag    = "starling/v1/push-tag\x00"
	labelSigner = "starling/v1/push-signer\x00"
	labelEntry  = "starling/v1/push-entry\x00"
	labelNext   = "starling/v1/push-next\x00"
	labelDay    = "starling/v1/push-day\x00"
	labelNote   = "starling/v1/push-note\x00"
)

// Limits of a Batch.
const (
	MaxSignals = 64
	MaxTargets = 256
)

// A Signal stands for a stored message that should notify.
type Signal struct {
	Seq      envelope.Seq
	Tag      envelope.Tag // zero: the sender's client makes none
	Stranger bool         // it was stored in an inbox without an access key, or is a request to join a group
	ToAll    bool         // a moderator has stored it as a message that mentions everybody
	Note     []byte       // empty: the sender's client or the cluster is of release 0.7
}

// AsksToJoin reports whether s stands for a request to join a group. Every signal of an inbox has a tag.
func (s Signal) AsksToJoin() bool { return s.Stranger && s.Tag == envelope.Tag{} }

// Scope identifies the place of a registration without revealing its mailbox. A registration decrypts only with its
// scope, so a copy in another mailbox is useless.
type Scope [32]byte

// ScopeOf returns the scope of the registration under key in mailbox m.
func ScopeOf(m ident.MailboxID, key [envelope.KeySize]byte) Scope {
	return sha256.Sum256([]byte(labelScope + string(m[:]) + string(key[:])))
}

// Short returns the part of s by which a push message names its mailbox to the device.
func (s Scope) Short() []byte { return s[:8] }

// A Target is a registration as a swarm stores it.
type Target struct {
	Scope   Scope
	Sealed  []byte
	Fetched envelope.Seq // what the device has recently reported, or 0
}

// A Batch asks a push node to notify the registrations of one mailbox. Without signals and Test, it asks only whether
// their subscriptions have expired.
type Batch struct {
	Signals []Signal
	Targets []Target
	Test    bool // send a test notification, and wait for the push service
}

// Step says how far a notification got. The numbers are part of the wire format.
type Step uint8

// The steps.
const (
	Accepted    Step = 1 // by the push node or, in a test, by the push service
	NoPushNode  Step = 2 // none of the registration's push nodes answered
	Off         Step = 3 // the node sends no notifications
	Unreadable  Step = 4 // the registration does not decrypt, or has expired
	UnknownHost Step = 5 // the endpoint is not that of an allowed push service
	Throttled   Step = 6 // by the push node
	Unreachable Step = 7 // the push service did not answer, or has no public address
	Refused     Step = 8 // by the push service
	Expired     Step = 9 // the push service no longer knows the subscription
)

// Outcome is a Step, with the HTTP status of the push service if it answered.
type Outcome uint32

// With returns the Outcome of s and an HTTP status, which may be 0.
func (s Step) With(status int) Outcome { return Outcome(s)<<16 | Outcome(uint16(status)) }

// Step returns how far the notification got.
func (o Outcome) Step() Step { return Step(o >> 16) }

// Status returns the HTTP status, or 0.
func (o Outcome) Status() int { return int(uint16(o)) }

// TryNext reports whether another push node may do better.
func (o Outcome) TryNext() bool {
	s := o.Step()
	return s == NoPushNode || s == Off || s == UnknownHost
}
