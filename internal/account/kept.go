package account

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// keptVersion is the first byte of the result of Keep: docs/internals/formats/accounts.md, section 5.10.
const keptVersion = 1

// Keep returns what Resume needs to verify the message after its day key is erased, or nil if no key decrypts it. The result
// holds the plaintext, and no key that decrypts another envelope.
func (t *Trial) Keep() []byte {
	t.Decrypt()
	if t.err != nil || t.opened == nil {
		return nil
	}
	var b cryptobyte.Builder
	b.AddUint8(keptVersion)
	b.AddUint32(uint32(t.opened.version.G))
	b.AddUint32(t.opened.version.Day)
	b.AddBytes(t.opened.keys.ax.key.Bytes())
	b.AddBytes(t.opened.export)
	b.AddBytes(t.plain)
	return b.BytesOrPanic()
}

// Resume returns the decrypted Trial of an envelope, from the result of Keep. Finish reports a malformed one as Corrupt.
func (s *State) Resume(e envelope.Envelope, kept []byte) *Trial {
	t := &Trial{envelope: e}
	o := &opened{storedAt: e.StoredAt}
	in := cryptobyte.String(kept)
	var format uint8
	var ax [32]byte
	if len(e.Body) < minBlob || !in.ReadUint8(&format) || format != keptVersion || !in.ReadUint32((*uint32)(&o.version.G)) ||
		!in.ReadUint32(&o.version.Day) || !in.CopyBytes(ax[:]) || !in.ReadBytes(&o.export, 32) {
		t.err = fault.New(fault.Corrupt, "open message", "the kept form of envelope %d is malformed", e.Seq)
		return t
	}
	o.keys = &dayKeys{ax: newDHKey(ax)}
	o.info = messageInfo(s.account, o.version)
	o.enc = e.Body[1 : 1+kemEncSize]
	t.opened = o
	t.plain = in
	return t
}
