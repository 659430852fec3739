package envelope

import (
	"crypto/ed25519"
	"encoding/binary"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Signed is the wire form of a request or subscription: its exact bytes, and a signature over them that is
// bound to the receiving node and to the circuit.
type Signed struct {
	TimeMS    unixms.Time
	Signature [64]byte // zero: unsigned
	Bytes     []byte   // an encoded Request or Subscribe
}

// SignedBytes returns the signature input of a request (LabelRequest) or subscription (LabelSubscribe).
func SignedBytes(label string, node ident.NodeID, tag [32]byte, at unixms.Time, b []byte) []byte {
	out := make([]byte, 0, len(label)+32+32+8+len(b))
	out = append(out, label...)
	out = append(out, node[:]...)
	out = append(out, tag[:]...)
	out = binary.BigEndian.AppendUint64(out, uint64(at))
	return append(out, b...)
}

// Verify checks the signature of s under key.
func (s *Signed) Verify(label string, key [32]byte, node ident.NodeID, tag [32]byte) bool {
	return ed25519.Verify(key[:], SignedBytes(label, node, tag, s.TimeMS, s.Bytes), s.Signature[:])
}

// Encode returns time u64 | signature 64 | bytes.
func (s *Signed) Encode() []byte {
	b := cryptobyte.NewBuilder(make([]byte, 0, 72+len(s.Bytes)))
	b.AddValue(s)
	return b.BytesOrPanic()
}

// Marshal implements cryptobyte.MarshalingValue. It adds the bytes of Encode to b. There are no errors.
func (s *Signed) Marshal(b *cryptobyte.Builder) error {
	b.AddUint64(uint64(s.TimeMS))
	b.AddBytes(s.Signature[:])
	b.AddBytes(s.Bytes)
	return nil
}

// Writes reports whether an encoded Signed holds a request that can change a mailbox.
func Writes(signed []byte) bool {
	s, err := DecodeSigned(signed)
	if err != nil {
		return false
	}
	req, err := DecodeRequest(s.Bytes)
	return err == nil && !req.ReadOnly()
}

// MailboxOf returns the mailbox of an encoded Signed, which is at the same offset in every request and
// subscription. It returns false if signed is too short.
func MailboxOf(signed []byte) (m ident.MailboxID, ok bool) {
	const at = 72 + 1 // after the time, signature and version
	if len(signed) < at+len(m) {
		return m, false
	}
	return ident.MailboxID(signed[at:]), true
}

// DecodeSigned decodes the output of Signed.Encode. Bytes aliases b. Errors: Invalid.
func DecodeSigned(b []byte) (s Signed, err error) {
	if len(b) < 72 || len(b) > 72+MaxRequest {
		return s, fault.New(fault.Invalid, "decode signed request", "has %d bytes, want 72 to %d",
			len(b), 72+MaxRequest)
	}
	s.TimeMS = unixms.Time(binary.BigEndian.Uint64(b))
	copy(s.Signature[:], b[8:72])
	s.Bytes = b[72:]
	return s, nil
}
