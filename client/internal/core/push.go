package core

import (
	"crypto/rand"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/pushwire"
)

// Pushes reports whether the cluster sends push notifications. Only then are stores marked for them.
func (c *Core) Pushes() bool {
	d := c.Net.Directory()
	return d != nil && d.Pushes()
}

// CarriesNotes reports whether the cluster's nodes pass notes on to browsers.
func (c *Core) CarriesNotes() bool {
	d := c.Net.Directory()
	return d != nil && d.Pushes() && d.Protocol() >= directory.NotesProtocol
}

// NoteRandomness returns the random bytes for one note.
func NoteRandomness() *pushwire.Randomness {
	random := new(pushwire.Randomness)
	rand.Read(random.Filler[:])
	rand.Read(random.Key[:])
	return random
}

// TagKey returns the key of the account's push tags in a conversation. All its devices have the same.
func (c *Core) TagKey(peer ident.PeerKey) (key pushwire.Key) {
	c.Keys.Read(func(s *account.State) { key = pushwire.SenderKey(s.AdmissionKey().Seed(), peer) })
	return key
}

// NewTag returns a push tag for a message to peer, which is a call unless call is nil.
func (c *Core) NewTag(peer ident.PeerKey, call *pushwire.Key) *envelope.Tag {
	var random [16]byte
	rand.Read(random[:])
	return new(pushwire.NewTag(random, c.TagKey(peer), call))
}
