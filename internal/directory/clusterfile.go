package directory

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/pasted"
)

// Limits of a cluster file.
const (
	FileVersion       = 1
	MaxSigners        = 7
	MaxName           = 64
	MaxBootstrap      = 64
	MaxClientAddrs    = 8
	MaxAddr           = 255
	MaxFileSize       = 64 << 10
	linkBootstrap     = 3 // most nodes for a link that still fits a scannable QR code
	linkPrefix        = "starling:cluster/"
	labelClusterID    = "starling/v1/cluster-id\x00"
	linkFormatVersion = 1
)

// ClusterFile identifies a cluster to a client, which pins it permanently. It lists the first signers and the
// bootstrap nodes. ID = SHA-256(label | name | admin key | signers | t | salt).
type ClusterFile struct {
	V        int             `json:"v"`
	Name     string          `json:"name"`
	ID       ident.ClusterID `json:"id"`
	AdminKey HexKey          `json:"admin_key"`
	// raw Ed25519 keys of the directory nodes, in signer-index order
	Signers   []HexKey    `json:"signers"`
	T         int         `json:"t"`
	Salt      HexKey      `json:"salt"`
	Bootstrap []Bootstrap `json:"bootstrap"`
	Digest    *HexKey     `json:"directory_digest,omitempty"`
	// Successor replaces AdminKey and all charters in a cluster that continues under a new link. The ID does not cover
	// it, so only a link that the user has accepted vouches for it.
	Successor *HexKey `json:"successor,omitempty"`
}

// RootKey returns the admin key from which all authority over the cluster derives.
func (f *ClusterFile) RootKey() HexKey {
	if f.Successor != nil {
		return *f.Successor
	}
	return f.AdminKey
}

// SucceededBy returns a copy of f with the given root key.
func (f *ClusterFile) SucceededBy(root HexKey) *ClusterFile {
	out := *f
	out.Successor = nil
	if root != f.AdminKey {
		out.Successor = &root
	}
	return &out
}

// Bootstrap is a node that a new client can contact first.
type Bootstrap struct {
	NodeID      ident.NodeID `json:"node_id"`
	ClientAddrs []string     `json:"client_addrs"`
}

// HexKey is 32 bytes that marshal as hexadecimal text.
type HexKey [32]byte

// MarshalText returns 64 lower-case hex digits.
func (k HexKey) MarshalText() ([]byte, error) { return []byte(hex.EncodeToString(k[:])), nil }

// UnmarshalText reads 64 hex digits. Errors: Invalid.
func (k *HexKey) UnmarshalText(b []byte) error {
	if len(b) != 64 {
		return fault.New(fault.Invalid, "parse key", "has %d characters, want 64", len(b))
	}
	if _, err := hex.Decode(k[:], b); err != nil {
		return fault.New(fault.Invalid, "parse key", "%q is not hexadecimal", b)
	}
	return nil
}

// Threshold returns how many of n signers must sign a directory: the least t > (n+f)/2 with f = (n-1)/3
// faulty signers, so that two documents of one version cannot both reach it. With up to three signers this
// protects against crashes and a faulty follower, but not a faulty leader.
func Threshold(n int) int {
	f := (n - 1) / 3
	return (n+f)/2 + 1
}

// NewClusterFile returns a cluster file with its ID. A t of 0 means Threshold(len(signers)). salt must be
// random: it keeps the ID distinct from that of a cluster with the same name and keys. Errors: those of Check.
func NewClusterFile(name string, adminKey [32]byte, signers [][32]byte, t int, salt [32]byte,
	bootstrap []Bootstrap) (*ClusterFile, error) {
	f := &ClusterFile{V: FileVersion, Name: name, AdminKey: adminKey, T: t, Salt: salt, Bootstrap: bootstrap}
	for _, s := range signers {
		f.Signers = append(f.Signers, s)
	}
	if t == 0 {
		f.T = Threshold(len(signers))
	}
	f.ID = f.computeID()
	return f, f.Check()
}

func (f *ClusterFile) computeID() ident.ClusterID {
	var b cryptobyte.Builder
	b.AddBytes([]byte(labelClusterID))
	b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) {
		b.AddBytes([]byte(f.Name)[:min(len(f.Name),
			255)])
	})
	b.AddBytes(f.AdminKey[:])
	b.AddUint8(uint8(len(f.Signers)))
	for i := range f.Signers {
		b.AddBytes(f.Signers[i][:])
	}
	b.AddUint8(uint8(f.T))
	b.AddBytes(f.Salt[:])
	return sha256.Sum256(b.BytesOrPanic())
}

// Check verifies that f is complete, within its limits, and matches its ID. Errors: Invalid, Corrupt (ID
// mismatch).
func (f *ClusterFile) Check() error {
	op := "check cluster file"
	switch n := len(f.Signers); {
	case f.V != FileVersion:
		return fault.New(fault.Invalid, op, "version %d, want %d", f.V, FileVersion)
	case f.Name == "" || len(f.Name) > MaxName:
		return fault.New(fault.Invalid, op, "name of %d bytes, want 1 to %d", len(f.Name), MaxName)
	case n == 0 || n > MaxSigners:
		return fault.New(fault.Invalid, op, "%d signers, want 1 to %d", n, MaxSigners)
	case f.T < (n+2)/2 || f.T > n:
		return fault.New(fault.Invalid, op, "threshold %d of %d signers, want more than half and at most all",
			f.T, n)
	case len(f.Bootstrap) > MaxBootstrap:
		return fault.New(fault.Invalid, op, "%d bootstrap nodes, want at most %d",
			len(f.Bootstrap), MaxBootstrap)
	}
	for i := range f.Signers {
		for j := range i {
			if f.Signers[i] == f.Signers[j] {
				return fault.New(fault.Invalid, op, "signers %d and %d are the same key", j, i)
			}
		}
	}
	for _, b := range f.Bootstrap {
		if len(b.ClientAddrs) == 0 || len(b.ClientAddrs) > MaxClientAddrs {
			return fault.New(fault.Invalid, op, "bootstrap node %s has %d addresses, want 1 to %d",
				b.NodeID.Short(), len(b.ClientAddrs), MaxClientAddrs)
		}
		for _, a := range b.ClientAddrs {
			if a == "" || len(a) > MaxAddr {
				return fault.New(fault.Invalid, op,
					"bootstrap node %s has an address of %d bytes, want 1 to %d", b.NodeID.Short(),
					len(a), MaxAddr)
			}
		}
	}
	if id := f.computeID(); id != f.ID {
		return fault.New(fault.Corrupt, op, "id %s does not match its contents, which give %s", f.ID, id)
	}
	return nil
}

// ParseClusterFile parses and checks a cluster file. Unknown fields are errors. Errors: Invalid, Corrupt (ID
// mismatch).
func ParseClusterFile(b []byte) (*ClusterFile, error) {
	op := "read cluster file"
	if len(b) > MaxFileSize {
		return nil, fault.New(fault.Invalid, op, "has %d bytes, want at most %d", len(b), MaxFileSize)
	}
	var version struct {
		V int `json:"v"`
	}
	if err := json.Unmarshal(b, &version); err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	if version.V != FileVersion {
		return nil, fault.New(fault.Invalid, op, "version %d, want %d", version.V, FileVersion)
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	f := new(ClusterFile)
	if err := d.Decode(f); err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	if d.More() {
		return nil, fault.New(fault.Invalid, op, "has data after its end")
	}
	return f, f.Check()
}

// Encode returns f as indented JSON. Errors: Internal.
func (f *ClusterFile) Encode() ([]byte, error) {
	b, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "encode cluster file", err)
	}
	return append(b, '\n'), nil
}

// Signer returns the index of the node among the signers, and whether it is one.
func (f *ClusterFile) Signer(id ident.NodeID) (int, bool) {
	for i := range f.Signers {
		if ident.NodeIDOf(f.Signers[i][:]) == id {
			return i, true
		}
	}
	return 0, false
}

// Link is the short form of a cluster file: enough to fetch the rest from a bootstrap node and to check it.
type Link struct {
	ID        ident.ClusterID
	AdminKey  HexKey // the file's RootKey
	Bootstrap []Bootstrap
}

// Link returns the link to f with its first three bootstrap nodes.
func (f *ClusterFile) Link() Link {
	return Link{ID: f.ID, AdminKey: f.RootKey(), Bootstrap: f.Bootstrap[:min(len(f.Bootstrap), linkBootstrap)]}
}

// String returns "starling:cluster/" and base64url of version u8 | id 32 | admin key 32 | count u8 | for each
// node: id 32 | addresses u8 | for each: bytes[u8].
func (l Link) String() string {
	var b cryptobyte.Builder
	b.AddUint8(linkFormatVersion)
	l.Append(&b)
	return LinkText(linkPrefix, b.BytesOrPanic())
}

// Append writes l to b, without a version.
func (l Link) Append(b *cryptobyte.Builder) {
	b.AddBytes(l.ID[:])
	b.AddBytes(l.AdminKey[:])
	b.AddUint8(uint8(len(l.Bootstrap)))
	for _, n := range l.Bootstrap {
		b.AddBytes(n.NodeID[:])
		b.AddUint8(uint8(len(n.ClientAddrs)))
		for _, a := range n.ClientAddrs {
			addString8(b, a)
		}
	}
}

// Read reads the output of Append.
func (l *Link) Read(p *cryptobyte.String) bool {
	var n uint8
	if !p.CopyBytes(l.ID[:]) || !p.CopyBytes(l.AdminKey[:]) || !p.ReadUint8(&n) || n == 0 ||
		n > linkBootstrap {
		return false
	}
	for range n {
		var node Bootstrap
		if !p.CopyBytes(node.NodeID[:]) || !readStrings(p, &node.ClientAddrs, MaxClientAddrs, MaxAddr) ||
			len(node.ClientAddrs) == 0 {
			return false
		}
		l.Bootstrap = append(l.Bootstrap, node)
	}
	return true
}

// LinkText returns prefix and the base64url of body and a checksum, which detects a link that was truncated, as
// in a chat window.
func LinkText(prefix string, body []byte) string {
	sum := sha256.Sum256(body)
	return prefix + base64.RawURLEncoding.EncodeToString(slices.Concat(body, sum[:4]))
}

// LinkBody reverses LinkText, also for a link pasted from surrounding text; see pasted.Link. Errors:
// Invalid.
func LinkBody(op, prefix, s string) (cryptobyte.String, error) {
	s, err := pasted.Link(s)
	if err != nil {
		return nil, err
	}
	text, ok := pasted.CutPrefix(s, prefix)
	if !ok || len(s) > 8192 {
		return nil, fault.New(fault.Invalid, op, "does not begin with %s, or is too long", prefix).
			Because(reason.BrokenLink)
	}
	raw, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(raw) < 5 {
		return nil, fault.New(fault.Invalid, op, "is not base64url, or is cut off").Because(reason.BrokenLink)
	}
	body := raw[:len(raw)-4]
	if sum := sha256.Sum256(body); !bytes.Equal(sum[:4], raw[len(body):]) {
		return nil, fault.New(fault.Invalid, op, "is cut off or mistyped: its checksum does not match").
			Because(reason.BrokenLink)
	}
	return body, nil
}

// IsLink reports whether s has the prefix of a cluster link, as opposed to being a file name.
func IsLink(s string) bool {
	_, ok := pasted.CutPrefix(s, linkPrefix)
	return ok
}

// ParseLink parses the output of Link.String, also if it was pasted from surrounding text; see pasted.Link.
// Errors: Invalid.
func ParseLink(s string) (l Link, err error) {
	const op = "parse cluster link"
	p, err := LinkBody(op, linkPrefix, s)
	var version uint8
	switch {
	case err != nil:
		return Link{}, err
	case !p.ReadUint8(&version) || version != linkFormatVersion:
		return Link{}, fault.New(fault.Invalid, op, "has an unknown version").Because(reason.BrokenLink)
	case !l.Read(&p):
		return Link{}, fault.New(fault.Invalid, op, "is malformed").Because(reason.BrokenLink)
	case !p.Empty():
		return Link{}, fault.New(fault.Invalid, op, "has bytes after its end").Because(reason.BrokenLink)
	}
	return l, nil
}

// Current returns f with the live nodes of d as its bootstrap nodes, beginning with first and then those that
// browsers can reach. The file of a cluster that grows lists only the founder, which may be down or gone. Other files
// are returned unchanged, unless one of their nodes is gone or has moved, or a node has a web endpoint.
func (f *ClusterFile) Current(d *Directory, first ident.NodeID) *ClusterFile {
	hasWeb := func(n Node) bool { return len(WebAddrs(n.ClientAddrs)) > 0 }
	if d == nil || !d.Params.Grows() && !slices.ContainsFunc(d.Nodes, hasWeb) && !f.outdated(d) {
		return f
	}
	out := *f
	out.Bootstrap = nil
	for i := range d.Nodes {
		if n := &d.Nodes[i]; n.State == Alive && len(n.ClientAddrs) > 0 {
			out.Bootstrap = append(out.Bootstrap, Bootstrap{n.ID, n.ClientAddrs})
		}
	}
	rank := func(b Bootstrap) int {
		if b.NodeID == first {
			return -1
		}
		return f.webRank(b)
	}
	slices.SortStableFunc(out.Bootstrap, func(a, b Bootstrap) int { return rank(a) - rank(b) })
	if out.Bootstrap = out.Bootstrap[:min(len(out.Bootstrap), MaxBootstrap)]; len(out.Bootstrap) == 0 {
		return f
	}
	return &out
}

// outdated reports whether a bootstrap node of f is not alive in d at one of the addresses that f gives. Until the
// cluster has swarms, its founders are still registering.
func (f *ClusterFile) outdated(d *Directory) bool {
	return len(d.Swarms) > 0 && slices.ContainsFunc(f.Bootstrap, func(b Bootstrap) bool {
		n, listed := d.Node(b.NodeID)
		return !listed || n.State != Alive ||
			!slices.ContainsFunc(b.ClientAddrs, func(addr string) bool { return slices.Contains(n.ClientAddrs, addr) })
	})
}

// Accept checks that f is the cluster file that the link names. Errors: Denied (it is another cluster's, or has
// another root key), and those of Check.
func (l Link) Accept(f *ClusterFile) error {
	if err := f.Check(); err != nil {
		return err
	}
	const op = "follow cluster link"
	if f.ID != l.ID {
		return fault.New(fault.Denied, op, "node returned the file of cluster %s, want %s", f.ID, l.ID)
	}
	if f.RootKey() != l.AdminKey {
		return fault.New(fault.Denied, op, "the cluster has another admin key than the link: ask for its new link")
	}
	return nil
}
