package directory

import (
	"crypto/ed25519"
	"encoding/hex"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

const (
	// VersionsPerSet is how many versions a signer set may sign: set n signs from n*VersionsPerSet up to the
	// next set's first. A client that has seen a version of one set therefore rejects all earlier sets.
	VersionsPerSet = 1_000_000_000
	// RestoreGap is the number of admin-signed sets that a restore from a backup skips if the clock cannot tell how
	// many there may have been since.
	RestoreGap = 10
	// AdminSets is the interval of admin-signed sets: the admin key signs those whose numbers are multiples of
	// it, and the previous set signs all others. The admin's set is thus always newer than any that the old
	// signers could agree on concurrently.
	AdminSets = 100
	// MaxSets bounds the sets that accompany a directory.
	MaxSets = 2 * AdminSets
	// AdminSigner is the signer index that denotes the admin key.
	AdminSigner = 0xff

	labelSigners = "starling/v1/signers\x00"
)

// SignerSet lists the signers from some version on. Set 0 is in the cluster file. Each later set is signed by
// its predecessor or by an admin key.
type SignerSet struct {
	Number uint32
	// Group is the number of the set that founded the directory's Raft group; 0: the cluster's founders. If it
	// differs from the previous set's, the group was lost and the first signer recreates it.
	Group   uint32
	Signers []HexKey
	T       uint8 // signatures that a directory needs
	// Votes are from the previous set, in index order, or from the admin key alone.
	Votes []Signature
}

// Founders returns set 0, which the cluster file pins.
func (f *ClusterFile) Founders() *SignerSet {
	return &SignerSet{Signers: f.Signers, T: uint8(f.T)}
}

// Index returns the index of a node among the signers, and whether it is one.
func (s *SignerSet) Index(id ident.NodeID) (uint8, bool) {
	i := slices.Index(s.Nodes(), id)
	return uint8(max(i, 0)), i >= 0
}

// Nodes returns the IDs of the signers in their order.
func (s *SignerSet) Nodes() []ident.NodeID {
	out := make([]ident.NodeID, len(s.Signers))
	for i := range s.Signers {
		out[i] = ident.NodeIDOf(s.Signers[i][:])
	}
	return out
}

// Same reports whether two sets are equal except for their votes.
func (s *SignerSet) Same(o *SignerSet) bool {
	return s.Number == o.Number && s.Group == o.Group && s.T == o.T && slices.Equal(s.Signers, o.Signers)
}

// ByAdmin reports whether the admin key signs the set.
func (s *SignerSet) ByAdmin() bool { return s.Number%AdminSets == 0 }

// Check validates the signers and the threshold of s. It ignores the votes. Errors: Invalid.
func (s *SignerSet) Check() error {
	op := "check signers"
	n := len(s.Signers)
	switch {
	case n == 0 || n > MaxSigners:
		return fault.New(fault.Invalid, op, "%d signers, want 1 to %d", n, MaxSigners)
	case int(s.T) < (n+2)/2 || int(s.T) > n:
		return fault.New(fault.Invalid, op, "threshold %d of %d signers, want more than half and at most all",
			s.T, n)
	}
	for i := range s.Signers {
		if slices.Contains(s.Signers[:i], s.Signers[i]) {
			return fault.New(fault.Invalid, op, "signer %d is listed twice", i)
		}
	}
	return nil
}

// body returns the bytes that votes sign.
func (s *SignerSet) body(cluster ident.ClusterID) []byte {
	var b cryptobyte.Builder
	b.AddBytes([]byte(labelSigners))
	b.AddBytes(cluster[:])
	s.appendBody(&b)
	return b.BytesOrPanic()
}

func (s *SignerSet) appendBody(b *cryptobyte.Builder) {
	b.AddUint32(s.Number)
	b.AddUint32(s.Group)
	b.AddUint8(s.T)
	b.AddUint8(uint8(len(s.Signers)))
	for i := range s.Signers {
		b.AddBytes(s.Signers[i][:])
	}
}

// Vote returns a vote for s by a signer of the previous set or, with AdminSigner, by the admin key.
func (s *SignerSet) Vote(cluster ident.ClusterID, signer uint8, key private.SigningKey) Signature {
	return Signature{Signer: signer, Sig: key.Sign(s.body(cluster))}
}

// Valid is Admins.Valid under the root key.
func (f *ClusterFile) Valid(s, before *SignerSet, v Signature) bool {
	return f.Admins(nil).Valid(s, before, v)
}

// Valid reports whether v is a valid vote for s by an eligible voter.
func (a Admins) Valid(s, before *SignerSet, v Signature) bool {
	if s.ByAdmin() {
		return a.Ordered(s, v)
	}
	return int(v.Signer) < len(before.Signers) &&
		ed25519.Verify(before.Signers[v.Signer][:], s.body(a.Cluster), v.Sig[:])
}

// Ordered reports whether v is an admin key's signature of s. Unless s.ByAdmin, that only orders the signers to vote.
func (a Admins) Ordered(s *SignerSet, v Signature) bool {
	return v.Signer == AdminSigner && a.Signed(s.body(a.Cluster), v.Sig[:])
}

// MayFollow checks that s can follow the set before it, once it has enough votes. Errors: Invalid (malformed),
// Stale (its number is not higher), Denied (the change needs the admin key).
func (*ClusterFile) MayFollow(s, before *SignerSet) error { return s.mayFollow(before) }

func (s *SignerSet) mayFollow(before *SignerSet) error {
	const op = "check signers"
	if err := s.Check(); err != nil {
		return err
	}
	switch {
	case s.Number <= before.Number:
		return fault.New(fault.Stale, op, "set %d does not follow set %d", s.Number, before.Number)
	case s.Group > s.Number:
		return fault.New(fault.Invalid, op, "set %d is of group %d, which comes later", s.Number, s.Group)
	case !s.ByAdmin() && (s.Number/AdminSets != before.Number/AdminSets || s.Group != before.Group):
		return fault.New(fault.Denied, op, "set %d can only be signed by the cluster's admin key", s.Number)
	}
	return nil
}

// Follows is Admins.Follows under the root key. Errors: Invalid, Stale, Denied.
func (f *ClusterFile) Follows(s, before *SignerSet) error { return f.Admins(nil).Follows(s, before) }

// Follows checks that s follows the set before it, with enough votes. Errors: those of MayFollow, and Denied
// (too few votes).
func (a Admins) Follows(s, before *SignerSet) error {
	if err := s.mayFollow(before); err != nil {
		return err
	}
	need, valid := int(before.T), 0
	if s.ByAdmin() {
		need = 1
	}
	for i, v := range s.Votes {
		if (i == 0 || s.Votes[i-1].Signer < v.Signer) && a.Valid(s, before, v) {
			valid++
		}
	}
	if valid < need && s.ByAdmin() {
		return otherAdmins("check signers", "set %d has no valid signature", s.Number)
	}
	if valid < need {
		return fault.New(fault.Denied, "check signers", "set %d has %d valid signatures, want %d", s.Number,
			valid, need)
	}
	return nil
}

// CheckSets is Admins.CheckSets under the root key. Errors: Invalid, Stale, Denied.
func (f *ClusterFile) CheckSets(sets []SignerSet) error { return f.Admins(nil).CheckSets(sets) }

// CheckSets checks that each set after a.Since follows the one before it, or is signed by an admin key. Earlier sets
// are left for clients that know no charters, and must not be trusted. Errors: those of Follows; Invalid (too many
// sets).
func (a Admins) CheckSets(sets []SignerSet) error {
	if len(sets) > MaxSets {
		return fault.New(fault.Invalid, "check signers", "%d sets, want at most %d", len(sets), MaxSets)
	}
	before := a.Since
	for i := range sets {
		s := &sets[i]
		if before == a.Since && a.Since.Number > 0 && (s.Number < a.Since.Number || s.Same(a.Since)) {
			if s.Number == a.Since.Number {
				before = s
			}
			continue
		}
		if err := a.Follows(s, before); err != nil {
			return err
		}
		before = s
	}
	return nil
}

// Newest returns the last set, which may not have signed anything yet.
func (f *ClusterFile) Newest(sets []SignerSet) *SignerSet {
	if len(sets) == 0 {
		return f.Founders()
	}
	return &sets[len(sets)-1]
}

// NewSigners reports whether s has a signer set newer than the one that signed the given version.
func (s *Signed) NewSigners(version uint64) bool {
	n := len(s.Sets)
	return n > 0 && uint64(s.Sets[n-1].Number) > version/VersionsPerSet
}

// SetOf returns the set that signs a version; nil if it is not among sets.
func (f *ClusterFile) SetOf(sets []SignerSet, version uint64) *SignerSet {
	number := version / VersionsPerSet
	if number == 0 {
		return f.Founders()
	}
	for i := range sets {
		if uint64(sets[i].Number) == number {
			return &sets[i]
		}
	}
	return nil
}

// Needed returns the sets that are required to verify a version. It omits those before the newest
// admin-signed set that is not later than the version's own.
func Needed(sets []SignerSet, version uint64) []SignerSet {
	for i, s := range slices.Backward(sets) {
		if s.ByAdmin() && uint64(s.Number) <= version/VersionsPerSet {
			return sets[i:]
		}
	}
	return sets
}

// Append writes s to b: number u32 | group u32 | t u8 | count u8 | keys | count u8 | for each vote: signer u8
// | 64 bytes.
func (s *SignerSet) Append(b *cryptobyte.Builder) {
	s.appendBody(b)
	appendSignatures(b, s.Votes)
}

// Read decodes the output of Append and validates it with Check.
func (s *SignerSet) Read(in *cryptobyte.String) bool {
	var n uint8
	if !in.ReadUint32(&s.Number) || !in.ReadUint32(&s.Group) || !in.ReadUint8(&s.T) || !in.ReadUint8(&n) ||
		n > MaxSigners {
		return false
	}
	s.Signers = make([]HexKey, n)
	for i := range s.Signers {
		if !in.CopyBytes(s.Signers[i][:]) {
			return false
		}
	}
	return readSignatures(in, &s.Votes) && s.Check() == nil
}

// AppendSets writes count u8 | sets.
func AppendSets(b *cryptobyte.Builder, sets []SignerSet) {
	b.AddUint8(uint8(len(sets)))
	for i := range sets {
		sets[i].Append(b)
	}
}

// ReadSets decodes the output of AppendSets.
func ReadSets(in *cryptobyte.String, sets *[]SignerSet) bool {
	var n uint8
	if !in.ReadUint8(&n) || n > MaxSets {
		return false
	}
	*sets = make([]SignerSet, n)
	for i := range *sets {
		if !(*sets)[i].Read(in) {
			return false
		}
	}
	return true
}

// appendSignatures writes count u8 | for each: signer u8 | 64 bytes.
func appendSignatures(b *cryptobyte.Builder, list []Signature) {
	b.AddUint8(uint8(len(list)))
	for _, g := range list {
		b.AddUint8(g.Signer)
		b.AddBytes(g.Sig[:])
	}
}

// readSignatures decodes at most MaxSigners signatures, which must be sorted by signer.
func readSignatures(in *cryptobyte.String, list *[]Signature) bool {
	var n uint8
	if !in.ReadUint8(&n) || n > MaxSigners || len(*in) < 65*int(n) {
		return false
	}
	*list = make([]Signature, n)
	for i := range *list {
		in.ReadUint8(&(*list)[i].Signer)
		in.CopyBytes((*list)[i].Sig[:])
		if i > 0 && (*list)[i-1].Signer >= (*list)[i].Signer {
			return false
		}
	}
	return true
}

// MarshalText returns the output of Append in hexadecimal.
func (s *SignerSet) MarshalText() ([]byte, error) {
	var b cryptobyte.Builder
	s.Append(&b)
	raw, err := b.Bytes()
	return hex.AppendEncode(nil, raw), err
}

// UnmarshalText decodes the output of MarshalText. Errors: Invalid.
func (s *SignerSet) UnmarshalText(text []byte) error {
	raw, err := hex.AppendDecode(nil, text)
	in := cryptobyte.String(raw)
	if err != nil || !s.Read(&in) || !in.Empty() {
		return fault.New(fault.Invalid, "parse signers", "is malformed")
	}
	return nil
}

// AdminSet returns how many admin-signed sets precede the signers of d, including any that were skipped.
func (d *Directory) AdminSet() uint64 { return d.Version / VersionsPerSet / AdminSets }

// VersionsSince returns how many directories are known to have been signed after version and up to d. New
// signers begin at a version of their own, so the last versions of their predecessors do not count.
func (d *Directory) VersionsSince(version uint64) uint64 {
	first := d.Version - d.Version%VersionsPerSet
	return d.Version - min(d.Version, max(version, first))
}
