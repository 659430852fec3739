package pushtest

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
)

// Payload is the content of a push message of Starling.
type Payload struct {
	Kind  string
	Scope []byte
	Marks []Mark
}

// A Mark stands for one message or call.
type Mark struct {
	Seq uint64
	Tag []byte // empty for a request to join
}

// UnmarshalJSON reads a pair.
func (m *Mark) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, &[]any{&m.Seq, &m.Tag}) }

// SentBy reports whether the mark's tag was made with a sender's key.
func (m Mark) SentBy(key []byte) bool {
	h := hmac.New(sha256.New, key)
	h.Write([]byte("starling/v1/push-tag\x00"))
	h.Write(m.Tag[:8])
	return hmac.Equal(h.Sum(nil)[:4], m.Tag[8:])
}

// Decode parses the payload of m.
func (m Message) Decode() (p Payload, err error) {
	err = json.Unmarshal(m.Payload, &p)
	return p, err
}
