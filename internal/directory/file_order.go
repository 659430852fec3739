package directory

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// LabelFileOrder is the domain separator of a FileOrder's signature.
const LabelFileOrder = "starling/v1/expire-files\x00"

// fileOrderLife is the time in milliseconds for which a FileOrder is valid.
const fileOrderLife = 5 * 60_000

// fileOrderSkew is the time in milliseconds by which its signer's clock may be ahead.
const fileOrderSkew = 60_000

// FileOrder is an admin's order to delete the files that were stored in a period. The period has ended when the
// order is signed, so a replay cannot reach later files.
type FileOrder struct {
	From, Until unixms.Time // Until is excluded
	DryRun      bool        // it only permits counting
	SignedAt    unixms.Time
	Signature   [64]byte
}

func (o *FileOrder) appendTerms(b *cryptobyte.Builder) {
	b.AddUint64(uint64(o.From))
	b.AddUint64(uint64(o.Until))
	dryRun := uint8(0)
	if o.DryRun {
		dryRun = 1
	}
	b.AddUint8(dryRun)
	b.AddUint64(uint64(o.SignedAt))
}

// Message returns the bytes that an admin key signs.
func (o *FileOrder) Message(cluster ident.ClusterID) []byte {
	b := cryptobyte.NewBuilder([]byte(LabelFileOrder))
	b.AddBytes(cluster[:])
	o.appendTerms(b)
	return b.BytesOrPanic()
}

// Encode returns the order with its signature (docs/internals/formats/storage.md, section 8.5).
func (o *FileOrder) Encode() []byte {
	var b cryptobyte.Builder
	o.appendTerms(&b)
	b.AddBytes(o.Signature[:])
	return b.BytesOrPanic()
}

// Read reads the output of Encode.
func (o *FileOrder) Read(s *cryptobyte.String) bool {
	readTime := func(t *unixms.Time) bool {
		var ms uint64
		ok := s.ReadUint64(&ms) && ms <= 1<<47 // so that sums never overflow
		*t = unixms.Time(ms)
		return ok
	}
	var dryRun uint8
	ok := readTime(&o.From) && readTime(&o.Until) && s.ReadUint8(&dryRun) && readTime(&o.SignedAt) &&
		s.CopyBytes(o.Signature[:])
	o.DryRun = dryRun == 1
	return ok && dryRun <= 1
}

// DecodeFileOrder decodes the output of Encode. Errors: Invalid.
func DecodeFileOrder(p []byte) (*FileOrder, error) {
	s, o := cryptobyte.String(p), new(FileOrder)
	if !o.Read(&s) || !s.Empty() {
		return nil, fault.New(fault.Invalid, "decode order", "it is malformed")
	}
	return o, nil
}

// Check returns nil if the order is valid at now, in a cluster that was last restored at restoredAt. Errors: Denied.
func (o *FileOrder) Check(admins Admins, now, restoredAt unixms.Time) error {
	const op = "check order"
	switch {
	case !admins.Signed(o.Message(admins.Cluster), o.Signature[:]):
		return fault.New(fault.Denied, op, "%s", admins.NotAdmin())
	case o.SignedAt > now+fileOrderSkew || o.SignedAt < now-fileOrderLife:
		return fault.New(fault.Denied, op, "was signed %d s off the swarm's time: check the clocks", (o.SignedAt-now)/1000)
	case o.Until > o.SignedAt:
		return fault.New(fault.Denied, op, "covers files that are yet to be stored")
	case o.SignedAt < restoredAt:
		return fault.New(fault.Denied, op, "was signed before the cluster was restored")
	}
	return nil
}
