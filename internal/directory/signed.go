package directory

import (
	"crypto/ed25519"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
)

const labelSign = "starling/v1/directory\x00"

// Validity is how long a directory is valid after it was issued. Grace is how much longer a client uses it,
// with a warning, if it finds no newer one.
const (
	Validity = 24 * time.Hour
	Grace    = 24 * time.Hour
)

// Sign returns a signer's signature over an encoded directory: Ed25519 over a label and the bytes.
func Sign(key private.SigningKey, body []byte) (sig [64]byte) { return key.Sign(signedBytes(body)) }

// VerifySignature reports whether sig is the signature of the signer with the given public key over body.
func VerifySignature(key [32]byte, body []byte, sig [64]byte) bool {
	return ed25519.Verify(key[:], signedBytes(body), sig[:])
}

func signedBytes(body []byte) []byte {
	return append([]byte(labelSign), body...)
}

// Versions of the encoding of a signed directory.
const (
	signedVersion    = 2
	charteredVersion = 3 // only if there are charters, which needs CharterProtocol
	annexedVersion   = 4 // only if there is an annex, which needs PlacementProtocol
)

// Encode returns version u8 | annex bytes[u24], in version 4 | charters, from version 3 | sets of signers |
// body bytes[u32] | count u8 | for each signature: signer u8 | 64 bytes.
func (s *Signed) Encode() []byte {
	var b cryptobyte.Builder
	switch {
	case len(s.Annex) > 0:
		b.AddUint8(annexedVersion)
		b.AddUint24LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(s.Annex) })
		AppendCharters(&b, s.Charters)
	case len(s.Charters) > 0:
		b.AddUint8(charteredVersion)
		AppendCharters(&b, s.Charters)
	default:
		b.AddUint8(signedVersion)
	}
	AppendSets(&b, s.Sets)
	b.AddUint32LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes(s.Body) })
	appendSignatures(&b, s.Signatures)
	return b.BytesOrPanic()
}

// DecodeSigned decodes the output of Signed.Encode. Body aliases b. Errors: Invalid (with fault.ErrVersion if b
// is from a node of protocol 1 or has a later format).
func DecodeSigned(b []byte) (*Signed, error) {
	bad := func(what string) (*Signed, error) {
		return nil, fault.New(fault.Invalid, "decode signed directory", "%s", what)
	}
	p := cryptobyte.String(b)
	var version uint8
	var size uint32
	s := new(Signed)
	p.ReadUint8(&version)
	switch {
	case version == format1:
		return nil, fault.Mismatch("decode signed directory",
			"the cluster is older than release %s: its host must upgrade swarmd on all nodes", OldestRelease).
			Because(reason.ServerTooOld)
	case version > annexedVersion:
		return nil, fault.Newer("decode signed directory", int(version), annexedVersion)
	case version < signedVersion:
		return bad("has an unknown version")
	}
	if version == annexedVersion && (!p.ReadUint24LengthPrefixed((*cryptobyte.String)(&s.Annex)) ||
		len(s.Annex) == 0 || len(s.Annex) > MaxAnnex) {
		return bad("has a malformed annex")
	}
	if version >= charteredVersion && !ReadCharters(&p, &s.Charters) || version == charteredVersion && len(s.Charters) == 0 {
		return bad("has a malformed list of charters")
	}
	if !ReadSets(&p, &s.Sets) {
		return bad("has a malformed list of signers")
	}
	if !p.ReadUint32(&size) || size > MaxSize || !p.ReadBytes(&s.Body, int(size)) {
		return bad("ends in its body")
	}
	if !readSignatures(&p, &s.Signatures) || !p.Empty() {
		return bad("has a malformed list of signatures")
	}
	return s, nil
}

// Decode returns the directory in s, which may have format 1. It does not check the signatures. Errors:
// Invalid.
func (s *Signed) Decode() (*Directory, error) {
	d, err := decode(s.Body, s.IsFormat1())
	if err != nil || len(s.Annex) == 0 {
		return d, err
	}
	if err := s.CheckAnnex(d); err != nil {
		return nil, err
	}
	d.Annex, err = DecodeAnnex(s.Annex)
	return d, err
}

// CheckAnnex returns nil if s has the annex of its directory d. Nodes require that. Errors: Invalid.
func (s *Signed) CheckAnnex(d *Directory) error {
	if AnnexDigest(s.Annex) != d.AnnexDigest {
		return fault.New(fault.Invalid, "decode directory", "its annex is missing or was changed")
	}
	return nil
}

// Verify returns the directory in s if it belongs to this cluster and enough signers of its version have
// signed exactly these bytes. Those are the founders, or their successors by the sets in s. Verify checks
// neither the time (CheckTime) nor earlier versions (CheckNewer, CheckSuccession).
//
// Errors: Denied (too few valid signatures, another cluster, or a broken chain of sets), Invalid (format),
// Stale (sets out of order).
func (f *ClusterFile) Verify(s *Signed) (*Directory, error) {
	const op = "verify directory"
	admins, err := f.checkCharters(s.Charters)
	if err != nil {
		return nil, err
	}
	if err := admins.CheckSets(s.Sets); err != nil {
		return nil, err
	}
	number, ok := versionOf(s.Body)
	if !ok {
		return nil, fault.New(fault.Denied, op, "has no version")
	}
	set := f.SetOf(s.Sets, number)
	if set == nil || set.Number < admins.Since.Number {
		return nil, fault.New(fault.Denied, op, "signers of version %d are not known", number)
	}
	valid := 0
	for i, g := range s.Signatures {
		if i > 0 && s.Signatures[i-1].Signer >= g.Signer {
			return nil, fault.New(fault.Invalid, op, "signatures are not in order of their signers")
		}
		if int(g.Signer) < len(set.Signers) && VerifySignature(set.Signers[g.Signer], s.Body, g.Sig) {
			valid++
		}
	}
	if valid < int(set.T) {
		return nil, fault.New(fault.Denied, op, "%d valid signatures of the cluster's signers, want %d",
			valid,
			set.T)
	}
	d, err := s.Decode()
	if err != nil {
		return nil, err
	}
	if d.Cluster != f.ID {
		return nil, fault.New(fault.Denied, op, "is of cluster %s, want %s", d.Cluster, f.ID)
	}
	if _, ok := f.after(s.Charters, d.Charter); !ok {
		return nil, fault.New(fault.Denied, op, "lacks a change of the admin keys")
	}
	return d, nil
}

// versionOf returns the version of an encoded directory, which determines its signer set.
func versionOf(body []byte) (number uint64, ok bool) {
	p := cryptobyte.String(body)
	return number, p.Skip(1+len(ident.ClusterID{})) && p.ReadUint64(&number)
}

// CheckTime checks that d may be used at now. During the grace period it sets stale and returns no error.
// Errors: Unavailable (d has expired or is not issued yet: a clock is wrong, or the cluster has stopped
// signing).
func (d *Directory) CheckTime(now time.Time) (stale bool, err error) {
	until := d.ValidUntil.Time()
	switch {
	case now.After(until.Add(Grace)):
		return true, fault.New(fault.Unavailable, "check directory",
			"version %d was valid until %s, and it is %s: the clock is wrong or the cluster has stopped "+
				"signing",
			d.Version, until.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	case now.Before(d.IssuedAt.Time().Add(-Grace)):
		return false, fault.New(fault.Unavailable, "check directory",
			"version %d was issued at %s, and it is %s: the clock is wrong",
			d.Version, d.IssuedAt.Time().UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	return now.After(until), nil
}

// CheckNewer refuses a directory below the version that the caller has seen. Errors: Stale.
func (d *Directory) CheckNewer(seen uint64) error {
	if d.Version < seen {
		return fault.New(fault.Stale, "check directory", "version %d, have seen %d: it was rolled back",
			d.Version, seen)
	}
	return nil
}

// Period returns the onion-key period that contains now.
func Period(now time.Time) uint32 { return uint32(now.Unix() / PeriodSeconds) }
