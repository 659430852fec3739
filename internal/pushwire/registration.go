package pushwire

import (
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/unixms"
)

// MaxIgnored is the number of senders that a registration can ignore.
const MaxIgnored = 256

// A Registration tells a push node where to send the notifications of one mailbox, and which.
type Registration struct {
	Subscription
	NotBefore unixms.Time // the end of a mute
	Strangers bool        // their messages notify; in a group, their requests to join
	CallKey   Key         // zero: calls count as messages
	Ignored   []Ignored
	// MentionKey recognizes the group's messages that mention the user, which then notify before NotBefore. Zero: none do.
	MentionKey Key
}

// Ignored is a sender whose messages do not notify.
type Ignored struct {
	Key   Key
	Until unixms.Time // 0: always
}

// Class is the kind of a notification. Each has limits of its own.
type Class uint8

// The classes.
const (
	None Class = iota
	Request
	Join
	Message
	Call
)

// Classify returns the notification that s calls for at time now.
func (r *Registration) Classify(s Signal, now unixms.Time) Class {
	ignores := func(i Ignored) bool { return (i.Until == 0 || now < i.Until) && i.Key.marks(s) }
	muted := now < r.NotBefore
	switch {
	case muted && !r.MentionKey.isMentioned(s), s.Stranger && !r.Strangers, slices.ContainsFunc(r.Ignored, ignores):
		return None
	case muted:
		return Message
	case s.AsksToJoin():
		return Join
	case s.Stranger:
		return Request
	case r.CallKey.calls(s.Tag):
		return Call
	}
	return Message
}

// Encode returns the plaintext of r. Equal registrations have equal bytes.
func (r *Registration) Encode() []byte {
	b := cryptobyte.NewBuilder(r.Subscription.Encode())
	b.AddUint64(uint64(r.NotBefore))
	strangers := uint8(0)
	if r.Strangers {
		strangers = 1
	}
	b.AddUint8(strangers)
	b.AddBytes(r.CallKey[:])
	b.AddUint16(uint16(len(r.Ignored)))
	for _, i := range r.Ignored {
		b.AddBytes(i.Key[:])
		b.AddUint64(uint64(i.Until))
	}
	b.AddBytes(r.MentionKey[:])
	return b.BytesOrPanic()
}

func (r *Registration) read(p *cryptobyte.String) bool {
	var strangers uint8
	var count uint16
	if !r.Subscription.read(p) || !readTime(p, &r.NotBefore) || !p.ReadUint8(&strangers) || strangers > 1 ||
		!p.CopyBytes(r.CallKey[:]) || !p.ReadUint16(&count) || count > MaxIgnored {
		return false
	}
	r.Strangers = strangers == 1
	for range count {
		var i Ignored
		if !p.CopyBytes(i.Key[:]) || !readTime(p, &i.Until) {
			return false
		}
		r.Ignored = append(r.Ignored, i)
	}
	p.CopyBytes(r.MentionKey[:]) // a client of release 0.7 has padding here, or nothing
	return true
}

func readTime(p *cryptobyte.String, t *unixms.Time) bool {
	var n uint64
	ok := p.ReadUint64(&n)
	*t = unixms.Time(n)
	return ok && *t >= 0
}
