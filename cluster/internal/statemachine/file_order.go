package statemachine

import (
	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sealedfile"
	"github.com/starling-swarm/starling/internal/unixms"
)

// LabelFileOrder is the domain separator of a FileOrder's signature.
const LabelFileOrder = "starling/v1/expire-files\x00"

// fileOrderLife is the time in milliseconds for which a FileOrder is valid.
const fileOrderLife = 5 * 60_000

// SmallBlob is the largest size of a blob that may be a device link or a group's invitation.
const SmallBlob = 16 << 10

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

func (o *FileOrder) read(s *cryptobyte.String) bool {
	var dryRun uint8
	ok := readTime(s, &o.From) && readTime(s, &o.Until) && s.ReadUint8(&dryRun) && readTime(s, &o.SignedAt) &&
		s.CopyBytes(o.Signature[:])
	o.DryRun = dryRun == 1
	return ok && dryRun <= 1
}

// DecodeFileOrder decodes the output of Encode. Errors: Invalid.
func DecodeFileOrder(p []byte) (*FileOrder, error) {
	s, o := cryptobyte.String(p), new(FileOrder)
	if !o.read(&s) || !s.Empty() {
		return nil, fault.New(fault.Invalid, "decode order", "it is malformed")
	}
	return o, nil
}

// Check returns nil if the order is valid at now, in a cluster that was last restored at restoredAt. Errors: Denied.
func (o *FileOrder) Check(admins directory.Admins, now, restoredAt unixms.Time) error {
	const op = "check order"
	switch {
	case !admins.Signed(o.Message(admins.Cluster), o.Signature[:]):
		return fault.New(fault.Denied, op, "%s", admins.NotAdmin())
	case o.SignedAt > now+MaxSkew || o.SignedAt < now-fileOrderLife:
		return fault.New(fault.Denied, op, "was signed %d s off the swarm's time: check the clocks", (o.SignedAt-now)/1000)
	case o.Until > o.SignedAt:
		return fault.New(fault.Denied, op, "covers files that are yet to be stored")
	case o.SignedAt < restoredAt:
		return fault.New(fault.Denied, op, "was signed before the cluster was restored")
	}
	return nil
}

// covers reports whether the order applies to a blob. Large blobs count as files whatever their shape, or a modified
// client could disguise its own.
func (o *FileOrder) covers(e *header) bool {
	isFile := e.length > SmallBlob || sealedfile.Shape{Key: e.key, Length: e.length}.IsChunk()
	return isFile && e.expiry != 0 && o.From <= e.storedAt && e.storedAt < o.Until
}
