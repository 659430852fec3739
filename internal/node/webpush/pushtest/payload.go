package pushtest

import (
	"bytes"
	"encoding/json"

	"github.com/starling-swarm/starling/internal/pushwire"
)

// Payload is the content of a push message of Starling.
type Payload struct {
	Kind  string
	Scope []byte
	Marks []Mark
}

// A Mark stands for one message or call.
type Mark struct {
	Seq  uint64
	Tag  []byte // empty for a request to join
	Note []byte // may be empty
}

// UnmarshalJSON reads a list.
func (m *Mark) UnmarshalJSON(b []byte) error {
	return json.Unmarshal(b, &[]any{&m.Seq, &m.Tag, &m.Note})
}

// SentBy reports whether the mark's tag was made with a sender's key.
func (m Mark) SentBy(key []byte) bool {
	var random [16]byte
	copy(random[:], m.Tag)
	tag := pushwire.NewTag(random, pushwire.Key(key), nil)
	return bytes.Equal(tag[:pushwire.SenderTagSize], m.Tag)
}

// Decode parses the payload of m.
func (m Message) Decode() (p Payload, err error) {
	err = json.Unmarshal(m.Payload, &p)
	return p, err
}
