package directory

import (
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"slices"
	"unicode/utf8"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

const (
	// MaxAdminKeys bounds the keys of a charter, and MaxAdminName the bytes of a key's name.
	MaxAdminKeys = 16
	MaxAdminName = 64
	// MaxCharters bounds the changes in a cluster's life. Admin keys can make only MaxAdminCharters of them, so that
	// a thief cannot prevent a recovery.
	MaxCharters      = 250
	MaxAdminCharters = 200

	labelCharter = "starling/v1/charter\x00"
)

// AdminKey is a named key that operates the cluster.
type AdminKey struct {
	Name       string `json:"name"`
	Key        HexKey `json:"key"`
	ExportOnly bool   `json:"export_only"` // it can only save backups
}

// ID returns a short form of the key for people to compare.
func (k AdminKey) ID() string { return ident.NodeIDOf(k.Key[:]).Short() }

// CharterID is the truncated hash of a charter. The zero value denotes the cluster file.
type CharterID [16]byte

// Charter replaces the admin keys. An admin key of the previous charter signs it, or a majority of the signers.
type Charter struct {
	Previous CharterID
	Keys     []AdminKey
	// Sets ends with the signers at the time of the change, from which later sets must follow. If those signers
	// vote, it also leads to them from the previous charter's. It is empty for the founders.
	Sets  []SignerSet
	Votes []Signature // by AdminSigner alone, or by signers in index order
}

// ByAdmin reports whether c claims the signature of an admin key.
func (c *Charter) ByAdmin() bool { return hasAdminVote(c.Votes) }

func hasAdminVote(votes []Signature) bool {
	return slices.ContainsFunc(votes, func(v Signature) bool { return v.Signer == AdminSigner })
}

// body returns the bytes that votes sign.
func (c *Charter) body(cluster ident.ClusterID) []byte {
	var b cryptobyte.Builder
	b.AddBytes([]byte(labelCharter))
	b.AddBytes(cluster[:])
	c.appendKeys(&b)
	if n := len(c.Sets); n > 0 {
		c.Sets[n-1].appendBody(&b)
	}
	return b.BytesOrPanic()
}

// ID identifies c regardless of its votes.
func (c *Charter) ID(cluster ident.ClusterID) CharterID {
	sum := sha256.Sum256(c.body(cluster))
	return CharterID(sum[:len(CharterID{})])
}

// Vote returns a vote for c by one of its signers or, with AdminSigner, by an admin key.
func (c *Charter) Vote(cluster ident.ClusterID, signer uint8, key private.SigningKey) Signature {
	return Signature{Signer: signer, Sig: key.Sign(c.body(cluster))}
}

// Check validates the keys of c. Errors: Invalid.
func (c *Charter) Check() error {
	refuse := func(format string, args ...any) error { return fault.New(fault.Invalid, opCharter, format, args...) }
	if len(c.Keys) > MaxAdminKeys {
		return refuse("%d keys, want at most %d", len(c.Keys), MaxAdminKeys)
	}
	if !slices.ContainsFunc(c.Keys, func(k AdminKey) bool { return !k.ExportOnly }) {
		return refuse("no key would be left to operate the cluster: add another first")
	}
	for i, k := range c.Keys {
		if k.Name == "" || len(k.Name) > MaxAdminName || !utf8.ValidString(k.Name) {
			return refuse("name of %d bytes, want 1 to %d bytes of UTF-8", len(k.Name), MaxAdminName)
		}
		if slices.ContainsFunc(c.Keys[:i], func(o AdminKey) bool { return o.Name == k.Name || o.Key == k.Key }) {
			return refuse("key %q is listed twice", k.Name)
		}
	}
	return nil
}

const opCharter = "change admin keys"

// Admins is the authority over a cluster under one charter.
type Admins struct {
	Cluster ident.ClusterID
	Charter CharterID
	Keys    []AdminKey
	Since   *SignerSet // the signers when the charter was made
}

// Admins returns the authority under the last of the charters, or under f if there is none. It verifies nothing.
func (f *ClusterFile) Admins(charters []Charter) Admins {
	if len(charters) > 0 {
		c := &charters[len(charters)-1]
		return Admins{Cluster: f.ID, Charter: c.ID(f.ID), Keys: c.Keys, Since: f.Newest(c.Sets)}
	}
	first := AdminKey{Name: "founder", Key: f.RootKey()}
	if f.Successor != nil {
		first.Name = "successor"
	}
	return Admins{Cluster: f.ID, Keys: []AdminKey{first}, Since: f.Founders()}
}

// Operates reports whether key may change the cluster.
func (a Admins) Operates(key HexKey) bool {
	return slices.ContainsFunc(a.Keys, func(k AdminKey) bool { return k.Key == key && !k.ExportOnly })
}

// Signed reports whether a key that may change the cluster has signed message.
func (a Admins) Signed(message, sig []byte) bool {
	return slices.ContainsFunc(a.Keys, func(k AdminKey) bool {
		return !k.ExportOnly && ed25519.Verify(k.Key[:], message, sig)
	})
}

// AnySigned is Signed for all keys, including those that can only export.
func (a Admins) AnySigned(message, sig []byte) bool {
	return slices.ContainsFunc(a.Keys, func(k AdminKey) bool { return ed25519.Verify(k.Key[:], message, sig) })
}

// NotAdmin returns the cause for refusing what no admin key has signed.
func (a Admins) NotAdmin() string {
	const cause = "is not signed by the cluster's admin key"
	if a.Charter == (CharterID{}) {
		return cause
	}
	return cause + ": the key may be revoked or export-only; see swarmd admin list"
}

// ValidCharterVote reports whether v is a vote for c by an admin key of a, or by one of c's signers.
func (f *ClusterFile) ValidCharterVote(a Admins, c *Charter, v Signature) bool {
	if v.Signer == AdminSigner {
		return a.Signed(c.body(f.ID), v.Sig[:])
	}
	signers := f.Newest(c.Sets).Signers
	return int(v.Signer) < len(signers) && ed25519.Verify(signers[v.Signer][:], c.body(f.ID), v.Sig[:])
}

// Majority returns how many signers of s can replace the admin keys.
func (s *SignerSet) Majority() int { return len(s.Signers)/2 + 1 }

// CheckCharter checks that c follows the charter of a, with enough votes. Errors: Invalid, Stale (it follows another
// charter, or names earlier signers), Denied.
func (f *ClusterFile) CheckCharter(a Admins, c *Charter) error {
	if err := c.Check(); err != nil {
		return err
	}
	signers := f.Newest(c.Sets)
	if c.Previous != a.Charter || signers.Number < a.Since.Number {
		return fault.New(fault.Stale, opCharter, "the change does not follow the last one")
	}
	need := 1
	if !c.ByAdmin() {
		if err := a.CheckSets(c.Sets); err != nil {
			return err
		}
		need = signers.Majority()
	}
	valid := 0
	for i, v := range c.Votes {
		eligible := c.ByAdmin() == (v.Signer == AdminSigner) && (i == 0 || c.Votes[i-1].Signer < v.Signer)
		if eligible && f.ValidCharterVote(a, c, v) {
			valid++
		}
	}
	if valid < need {
		return otherAdmins(opCharter, "%d valid signatures, want %d", valid, need)
	}
	return nil
}

// checkCharters verifies a chain of charters, and returns the authority under the last.
func (f *ClusterFile) checkCharters(charters []Charter) (Admins, error) {
	a := f.Admins(nil)
	for i := range charters {
		if err := f.CheckCharter(a, &charters[i]); err != nil {
			return a, err
		}
		a = f.Admins(charters[:i+1])
	}
	return a, nil
}

// after returns the charters that follow the one with the given ID, and whether the chain includes that.
func (f *ClusterFile) after(charters []Charter, id CharterID) ([]Charter, bool) {
	if id == (CharterID{}) {
		return charters, true
	}
	for i := range charters {
		if charters[i].ID(f.ID) == id {
			return charters[i+1:], true
		}
	}
	return nil, false
}

// CheckSuccession checks that those whom have trusts have authorized next. Both must have passed Verify, which alone
// cannot tell that a key is revoked or that signers are former ones. Errors: Denied.
func (f *ClusterFile) CheckSuccession(have, next *Signed) error {
	const op = "verify directory"
	admins := f.Admins(have.Charters)
	had, _ := versionOf(have.Body)
	version, _ := versionOf(next.Body)
	added, extends := f.after(next.Charters, admins.Charter)
	if extends && len(added) > 0 && uint64(f.Newest(added[0].Sets).Number) < had/VersionsPerSet {
		return fault.New(fault.Denied, op, "its admin keys were changed under former signers")
	}
	if extends {
		return nil
	}
	// A restored cluster has the charters of its backup, and signers that an admin key has appointed since.
	later := version/VersionsPerSet/AdminSets > had/VersionsPerSet/AdminSets
	if later && admins.CheckSets(next.Sets) == nil {
		return nil
	}
	admins.Since = f.Founders() // an earlier restore may have given one of these numbers to other signers
	if (later || restoredAgain(have, next)) && admins.CheckSets(next.Sets) == nil {
		return nil
	}
	return otherAdmins(op, "it lacks the last change of the admin keys")
}

// restoredAgain reports whether next is of a later restore than have, and shares its set, as two in one minute do. Only the present
// signers can claim that without an admin key, and they can replace the admin keys anyway.
func restoredAgain(have, next *Signed) bool {
	first, err := Decode(have.Body)
	if err != nil {
		return false
	}
	second, err := Decode(next.Body)
	if err != nil {
		return false
	}
	number := second.Version / VersionsPerSet
	founded := slices.ContainsFunc(next.Sets, func(s SignerSet) bool { return uint64(s.Number) == number && s.Group == s.Number })
	return founded && first.Version/VersionsPerSet == number && second.Params.RestoredAt() > first.Params.RestoredAt()
}

// ErrOtherAdmins is in the chain of the error for a directory that no trusted admin key has authorized, as after the
// cluster has continued under a new link.
var ErrOtherAdmins = errors.New("the cluster's admin keys are not the ones trusted here")

func otherAdmins(op, format string, args ...any) error {
	e := fault.New(fault.Denied, op, format, args...)
	e.Cause = ErrOtherAdmins
	return e
}
