// Package backup defines the stream that holds a whole cluster: a Header with its identity, followed by the
// state of each swarm. Files hold the stream encrypted with age. Layout: docs/internals/formats/operator.md, section 9.3.
package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"io"
	"slices"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	magic     = "starling/backup\n"
	version   = 6 // laid out as earlier ones; its states, not its directory, say which slots they have
	maxHeader = 64 << 20
	op        = "read backup"
)

// Header begins a backup. It contains private keys.
type Header struct {
	SavedAt   unixms.Time            `json:"saved_at"` // everything acknowledged before is in the backup
	Cluster   *directory.ClusterFile `json:"cluster"`
	Directory []byte                 `json:"directory"`  // an encoded directory.Signed
	Roster    []byte                 `json:"roster"`     // an encoded admission.Roster
	AdminSeed directory.HexKey       `json:"admin_seed"` // zero if an export-only key saved the backup
	// The node that made the backup. Restoring its key lets clients find the cluster at the same address.
	NodeSeed    directory.HexKey `json:"node_seed"`
	NodeName    string           `json:"node_name"`
	PeerAddr    string           `json:"peer_addr"`
	ClientAddrs []string         `json:"client_addrs"`
	Web         json.RawMessage  `json:"web,omitempty"` // its web settings, if it has an endpoint
	Swarms      []Swarm          `json:"swarms"`        // in the order of their states
}

// Swarm describes the state of one swarm.
type Swarm struct {
	ID     ident.SwarmID    `json:"id"`
	Size   int64            `json:"size"`
	SHA256 directory.HexKey `json:"sha256"`
}

// Size returns the bytes of all states.
func (h *Header) Size() (n int64) {
	for _, s := range h.Swarms {
		n += s.Size
	}
	return n
}

// Write writes the start of the stream. The states must follow.
func (h *Header) Write(w io.Writer) error {
	body, err := json.Marshal(h)
	if err == nil {
		_, err = w.Write(slices.Concat([]byte(magic), []byte{version},
			binary.BigEndian.AppendUint32(nil, uint32(len(body))), body))
	}
	return err
}

// ReadHeader reads the start of a stream. Errors: Corrupt, Invalid (with fault.ErrNewer).
func ReadHeader(r io.Reader) (*Header, error) {
	var start [len(magic) + 5]byte
	if _, err := io.ReadFull(r, start[:]); err != nil {
		return nil, damaged(err)
	}
	rest, ok := bytes.CutPrefix(start[:], []byte(magic))
	if !ok {
		return nil, fault.New(fault.Corrupt, op, "it is not the backup of a cluster")
	}
	if rest[0] > version {
		return nil, fault.Newer(op, int(rest[0]), version)
	}
	size := int64(binary.BigEndian.Uint32(rest[1:]))
	if rest[0] == 0 || size > maxHeader {
		return nil, fault.New(fault.Corrupt, op, "its header is malformed")
	}
	body, err := io.ReadAll(io.LimitReader(r, size))
	if err != nil {
		return nil, damaged(err)
	}
	h := new(Header)
	if json.Unmarshal(body, h) != nil || h.Cluster == nil {
		return nil, fault.New(fault.Corrupt, op, "its header is malformed")
	}
	return h, nil
}

func damaged(cause error) error {
	return &fault.Error{Kind: fault.Corrupt, Op: op, Detail: "it is truncated or altered", Cause: cause}
}

// Identity is the verified content of a Header.
type Identity struct {
	Directory   *directory.Directory
	Signed      *directory.Signed
	Roster      *admission.Roster
	Admins      directory.Admins
	Admin, Node private.SigningKey // Admin only if Header.HasAdminKey
}

// HasAdminKey reports whether the backup holds an admin key.
func (h *Header) HasAdminKey() bool { return h.AdminSeed != directory.HexKey{} }

// Open checks that the parts of h belong to one cluster, and decodes them. Errors: Corrupt.
func (h *Header) Open() (id Identity, err error) {
	id.Admin, id.Node = private.KeyOf(h.AdminSeed).Signing(), private.KeyOf(h.NodeSeed).Signing()
	if err = h.Cluster.Check(); err == nil {
		id.Signed, err = directory.DecodeSigned(h.Directory)
	}
	if err == nil {
		id.Admins = h.Cluster.Admins(id.Signed.Charters)
		id.Directory, err = h.Cluster.Verify(id.Signed)
	}
	if err == nil {
		id.Roster, err = admission.DecodeRoster(h.Roster)
	}
	switch {
	case err != nil:
		return id, fault.Wrap(fault.Corrupt, op, err)
	case h.HasAdminKey() && !id.Admins.Operates(id.Admin.Public()):
		return id, fault.New(fault.Corrupt, op, "its admin key is another cluster's")
	case !h.hasSwarmsOf(id.Directory):
		return id, fault.New(fault.Corrupt, op, "it does not have the swarms of its directory")
	}
	return id, nil
}

// hasSwarmsOf reports whether h lists the swarms of d in order. Those without slots are optional.
func (h *Header) hasSwarmsOf(d *directory.Directory) bool {
	rest := h.Swarms
	for _, w := range d.Swarms {
		if len(rest) > 0 && rest[0].ID == w.ID && rest[0].Size > 0 {
			rest = rest[1:]
		} else if d.HasSlots(w.ID) {
			return false
		}
	}
	return len(h.Swarms) > 0 && len(rest) == 0
}

// ReadSwarms calls use with the state of each swarm in r, which follows the header. It verifies each state
// after use has returned, and that r then ends. Errors: Corrupt, and those of use.
func (h *Header) ReadSwarms(r io.Reader, use func(Swarm, io.Reader) error) error {
	for _, s := range h.Swarms {
		sum := sha256.New()
		state := &stateReader{r: io.TeeReader(io.LimitReader(r, s.Size), sum)}
		err := use(s, state)
		switch {
		case state.err != nil:
			return damaged(state.err)
		case err != nil:
			return err
		case directory.HexKey(sum.Sum(nil)) != s.SHA256:
			return damaged(fault.New(fault.Corrupt, "", "swarm %s fails its checksum", s.ID))
		}
	}
	// This also makes age verify that its last chunk is marked as such.
	if _, err := io.ReadFull(r, make([]byte, 1)); err != io.EOF {
		return damaged(err)
	}
	return nil
}

// stateReader remembers a failed read, to tell it from a failure of the reader's user.
type stateReader struct {
	r   io.Reader
	err error
}

func (s *stateReader) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}

// Discard is the argument of ReadSwarms that only verifies.
func Discard(_ Swarm, state io.Reader) error {
	_, err := io.Copy(io.Discard, state)
	return err
}
