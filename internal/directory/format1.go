package directory

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
)

// Nodes of protocol 1 wrote directories and their signatures in format 1. An upgraded node uses its last
// such directory until the signers issue one in the current format; clients never do.
const (
	format1 = 1

	// UpgradeGap is added to the version of a format 1 directory to number its successor. The signer that
	// leads after the upgrade may have an older directory than other nodes, and its successor must replace
	// theirs too. At one version an hour the gap covers a century.
	UpgradeGap = 1_000_000
)

// IsFormat1 reports whether the directory in s has format 1.
func (s *Signed) IsFormat1() bool { return s != nil && len(s.Body) > 0 && s.Body[0] == format1 }

// DecodeFormat1 reads a signed directory as a node of protocol 1 stored it. Errors: Invalid.
func DecodeFormat1(b []byte) (*Signed, error) {
	p := cryptobyte.String(b)
	var version uint8
	var size uint32
	s := new(Signed)
	if !p.ReadUint8(&version) || version != format1 || !p.ReadUint32(&size) || size > MaxSize ||
		!p.ReadBytes(&s.Body, int(size)) || !readSignatures(&p, &s.Signatures) || !p.Empty() || !s.IsFormat1() {
		return nil, fault.New(fault.Invalid, "decode signed directory", "is not of format %d", format1)
	}
	return s, nil
}
