package history

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Limits in bytes of Unsent.Cause and Offer.Name.
const (
	maxCause    = 1_024
	maxUsername = 255
)

// Unsent precedes the Message record of an own message that is queued or has failed.
type Unsent struct {
	Message ident.MessageID
	Device  ident.DeviceID // whose outbox holds it; zero: none, or not known
	Cause   string         // why it failed or waits, as the store encodes it
}

// Draft is the unsent text of a conversation. An empty one replaces older drafts too.
type Draft struct {
	Conversation string
	At           unixms.Time
	Text         string
}

// Offer is a username that another account offers to this one.
type Offer struct {
	From ident.AccountID
	Seed [32]byte // of the key that controls the name until the offer is accepted
	Name string
}

// Offer adds o and reports whether it fits.
func (p *Packer) Offer(o *Offer) bool {
	var b cryptobyte.Builder
	b.AddBytes(o.From[:])
	b.AddBytes(o.Seed[:])
	addText(&b, o.Name, maxUsername)
	return p.add(kindOffer, b.BytesOrPanic())
}

// Unsent adds u and reports whether it fits.
func (p *Packer) Unsent(u *Unsent) bool {
	var b cryptobyte.Builder
	b.AddBytes(u.Message[:])
	b.AddBytes(u.Device[:])
	b.AddBytes([]byte(u.Cause[:min(len(u.Cause), maxCause)]))
	return p.add(kindUnsent, b.BytesOrPanic())
}

// Draft adds d and reports whether it fits.
func (p *Packer) Draft(d *Draft) bool {
	var b cryptobyte.Builder
	addText(&b, d.Conversation, maxConversation)
	b.AddUint64(uint64(d.At))
	b.AddBytes([]byte(d.Text))
	return p.add(kindDraft, b.BytesOrPanic())
}

func (u *Unsent) decode(s cryptobyte.String) bool {
	if !s.CopyBytes(u.Message[:]) || !s.CopyBytes(u.Device[:]) || len(s) > maxCause {
		return false
	}
	u.Cause = string(s)
	return true
}

func (d *Draft) decode(s cryptobyte.String) bool {
	if !readText(&s, &d.Conversation, maxConversation) || !readTime(&s, &d.At) {
		return false
	}
	d.Text = string(s)
	return true
}

func (o *Offer) decode(s cryptobyte.String) bool {
	return s.CopyBytes(o.From[:]) && s.CopyBytes(o.Seed[:]) && readText(&s, &o.Name, maxUsername) && s.Empty()
}
