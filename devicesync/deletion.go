package devicesync

import (
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Deletion records that a message was deleted for everyone.
type Deletion struct {
	Conversation ident.PeerKey
	Author       ident.AccountID // of the message
	Message      ident.MessageID
	At           unixms.Time
	ID           ident.MessageID // of the deletion
}

// Pack returns the value of a field.
func (d Deletion) Pack() []byte {
	return slices.Concat(d.Conversation[:], d.Author[:], d.Message[:], Uint(uint64(d.At)), d.ID[:])
}

// UnpackDeletion parses the output of Pack; false for other input.
func UnpackDeletion(b []byte) (d Deletion, ok bool) {
	s := cryptobyte.String(b)
	var at uint64
	if !s.CopyBytes(d.Conversation[:]) || !s.CopyBytes(d.Author[:]) || !s.CopyBytes(d.Message[:]) ||
		!s.ReadUint64(&at) || !s.CopyBytes(d.ID[:]) || !s.Empty() || at > uint64(maxWall) {
		return Deletion{}, false
	}
	d.At = unixms.Time(at)
	return d, true
}
