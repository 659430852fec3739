package directory

import (
	"encoding/hex"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
)

// appendKeys writes previous 16 | count u8 | for each key: key 32 | export only u8 | name[u8].
func (c *Charter) appendKeys(b *cryptobyte.Builder) {
	b.AddBytes(c.Previous[:])
	b.AddUint8(uint8(len(c.Keys)))
	for _, k := range c.Keys {
		b.AddBytes(k.Key[:])
		if k.ExportOnly {
			b.AddUint8(1)
		} else {
			b.AddUint8(0)
		}
		addString8(b, k.Name)
	}
}

// Append writes c to b: keys | sets | votes.
func (c *Charter) Append(b *cryptobyte.Builder) {
	c.appendKeys(b)
	AppendSets(b, c.Sets)
	appendSignatures(b, c.Votes)
}

// Read decodes the output of Append and validates it with Check.
func (c *Charter) Read(in *cryptobyte.String) bool {
	var n uint8
	if !in.CopyBytes(c.Previous[:]) || !in.ReadUint8(&n) || n > MaxAdminKeys {
		return false
	}
	c.Keys = make([]AdminKey, n)
	for i := range c.Keys {
		k := &c.Keys[i]
		var exportOnly uint8
		var name cryptobyte.String
		if !in.CopyBytes(k.Key[:]) || !in.ReadUint8(&exportOnly) || exportOnly > 1 || !in.ReadUint8LengthPrefixed(&name) {
			return false
		}
		k.Name, k.ExportOnly = string(name), exportOnly == 1
	}
	return ReadSets(in, &c.Sets) && readSignatures(in, &c.Votes) && c.Check() == nil
}

// AppendCharters writes count u8 | charters.
func AppendCharters(b *cryptobyte.Builder, charters []Charter) {
	b.AddUint8(uint8(len(charters)))
	for i := range charters {
		charters[i].Append(b)
	}
}

// ReadCharters decodes the output of AppendCharters.
func ReadCharters(in *cryptobyte.String, charters *[]Charter) bool {
	var n uint8
	if !in.ReadUint8(&n) || n > MaxCharters {
		return false
	}
	*charters = nil
	for range n {
		var c Charter
		if !c.Read(in) {
			return false
		}
		*charters = append(*charters, c)
	}
	return true
}

// MarshalText returns the output of Append in hexadecimal.
func (c *Charter) MarshalText() ([]byte, error) {
	var b cryptobyte.Builder
	c.Append(&b)
	raw, err := b.Bytes()
	return hex.AppendEncode(nil, raw), err
}

// UnmarshalText decodes the output of MarshalText. Errors: Invalid.
func (c *Charter) UnmarshalText(text []byte) error {
	raw, err := hex.AppendDecode(nil, text)
	in := cryptobyte.String(raw)
	if err != nil || !c.Read(&in) || !in.Empty() {
		return fault.New(fault.Invalid, "parse charter", "is malformed")
	}
	return nil
}

// EncodeApart returns s in the format that all clients read, and its charters, if any, for those that know them.
func (s *Signed) EncodeApart() (signed, charters []byte) {
	plain := Signed{Sets: s.Sets, Body: s.Body, Signatures: s.Signatures}
	if len(s.Charters) == 0 {
		return plain.Encode(), nil
	}
	var b cryptobyte.Builder
	AppendCharters(&b, s.Charters)
	return plain.Encode(), b.BytesOrPanic()
}

// DecodeApart reverses Signed.EncodeApart. Errors: those of DecodeSigned.
func DecodeApart(signed, charters []byte) (*Signed, error) {
	s, err := DecodeSigned(signed)
	if err != nil || len(charters) == 0 {
		return s, err
	}
	in := cryptobyte.String(charters)
	if !ReadCharters(&in, &s.Charters) || !in.Empty() {
		return nil, fault.New(fault.Invalid, "decode signed directory", "has a malformed list of charters")
	}
	return s, nil
}
