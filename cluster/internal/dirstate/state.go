package dirstate

import (
	"bytes"
	"slices"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// keepVersions is how many versions may await signatures. While nodes register in quick succession, a version
// is superseded before all have signed it, but it may still be the newest to reach the threshold.
const keepVersions = 8

// State is the replicated directory. It is not safe for concurrent use.
type State struct {
	cluster ident.ClusterID
	signers signers

	recovery []byte // the parts of a Recovery received so far

	founded     bool
	expect      uint16
	wantSwarms  uint16
	replication uint8
	params      directory.Params
	clock       unixms.Time // Now of the command that made the current version
	nodes       []member
	annex       directory.Annex
	expired     directory.ExpiredPeriods
	swarms      []directory.Swarm
	slots       []directory.SlotRange
	lastSwarm   ident.SwarmID       // the highest swarm ID ever used
	transfers   []Transfer          // pending slot transfers, in order
	moving      *directory.SlotMove // the current step; replaced, never modified in place
	perStep     uint16              // slots of the next step; 0: none moved yet
	votes       []slotVote          // about that step
	tickets     []Ticket            // that still let nodes join
	ordered     uint64              // serial of the last order
	// The last order, if this replica applied it. It is not in snapshots and affects only results.
	followed []byte
	absences []absence         // in order of their signers
	roster   *admission.Roster // nil: empty

	recent   []version         // ascending; the last is the current one
	signed   *directory.Signed // newest with enough signatures; nil: none
	signedNo uint64
}

// member is a node as the directory holds it.
type member struct {
	node   directory.Node
	serial uint64
	proof  [32]byte
	wanted Verb // Drain or Remove, as the operator ordered; 0: neither
}

// version is a computed directory that collects signatures.
type version struct {
	number uint64
	body   []byte
	annex  []byte
	digest [32]byte
	sigs   []directory.Signature // sorted by signer
}

// Result is the outcome of a command.
type Result struct {
	Version uint64       // the current version after it
	Changed bool         // the command created that version
	Signed  bool         // a newer version than before has enough signatures
	Err     *fault.Error // refused: nothing changed
}

// New returns the state of a cluster before its first command.
func New(f *directory.ClusterFile) *State {
	return &State{cluster: f.ID, signers: signers{file: f}}
}

// Founded reports whether the first command was applied, and how many nodes found the cluster.
func (s *State) Founded() (expect int, ok bool) { return int(s.expect), s.founded }

// Version returns the current version; 0: none.
func (s *State) Version() uint64 {
	if len(s.recent) == 0 {
		return 0
	}
	return s.recent[len(s.recent)-1].number
}

// Signed returns the newest version with enough signatures, and the newest signers; nil before the first.
func (s *State) Signed() *directory.Signed {
	if s.signed == nil {
		return nil
	}
	return &directory.Signed{Charters: s.signers.charters, Sets: directory.Needed(s.signers.sets, s.signedNo),
		Body: s.signed.Body, Annex: s.signed.Annex, Signatures: s.signed.Signatures}
}

// Open reports whether nodes that only know the cluster secret may still register.
func (s *State) Open() bool { return !s.founded || len(s.swarms) == 0 }

// Node returns the entry of a node.
func (s *State) Node(id ident.NodeID) (*directory.Node, bool) {
	if i, ok := s.find(id); ok {
		return &s.nodes[i].node, true
	}
	return nil, false
}

// Removed returns the nodes that have left the cluster.
func (s *State) Removed() (out []ident.NodeID) {
	for i := range s.nodes {
		if n := &s.nodes[i].node; n.State == directory.Removed {
			out = append(out, n.ID)
		}
	}
	return out
}

// Proofs calls yield with the key and the proof of each node. Members verify these before they sign.
func (s *State) Proofs(yield func(key, proof [32]byte) bool) {
	for i := range s.nodes {
		if !yield(s.nodes[i].node.Key, s.nodes[i].proof) {
			return
		}
	}
}

// Unsigned returns the current version if the signer has not signed it yet.
func (s *State) Unsigned(signer uint8) (number uint64, body []byte, ok bool) {
	if len(s.recent) == 0 {
		return 0, nil, false
	}
	v := &s.recent[len(s.recent)-1]
	for _, g := range v.sigs {
		if g.Signer == signer {
			return 0, nil, false
		}
	}
	return v.number, v.body, true
}

// IssuedAt returns when the current version was issued.
func (s *State) IssuedAt() unixms.Time { return s.clock }

func (s *State) find(id ident.NodeID) (int, bool) {
	return slices.BinarySearchFunc(s.nodes, id,
		func(m member, id ident.NodeID) int { return bytes.Compare(m.node.ID[:], id[:]) })
}

// Apply applies one encoded command.
func (s *State) Apply(command []byte) Result {
	c, err := Decode(command)
	if err != nil {
		return s.refuse(err)
	}
	if c, ok := c.(*Recover); ok {
		return s.recover(c)
	}
	if _, founding := c.(*Found); !s.founded && !founding {
		return s.refuse(fault.New(fault.Unavailable, "apply directory command",
			"the cluster is not founded yet"))
	}
	switch c := c.(type) {
	case *Found:
		return s.bootstrap(c)
	case *Register:
		return s.register(c)
	case *Sign:
		return s.sign(c)
	case *Reissue:
		return s.commit(c.Now)
	case *Appoint:
		return s.appoint(c)
	case *Amend:
		return s.amend(c)
	case *Operate:
		return s.operate(c)
	case *Report:
		return s.report(c)
	case *Expired:
		return s.addExpired(c)
	case *Loss:
		return s.loss(c)
	case *Absent:
		return s.absent(c)
	case *SlotReport:
		return s.slotReport(c)
	case *Enroll:
		return s.enroll(c)
	case *Thaw:
		return s.thaw(c)
	}
	return s.refuse(fault.New(fault.Internal, "apply directory command", "kind is not handled"))
}

func (s *State) unchanged() Result { return Result{Version: s.Version()} }

func (s *State) refuse(err error) Result {
	e, ok := err.(*fault.Error)
	if !ok {
		e = fault.Wrap(fault.KindOf(err), "apply directory command", err)
	}
	return Result{Version: s.Version(), Err: e}
}

func (s *State) sign(c *Sign) Result {
	i := slices.IndexFunc(s.recent, func(v version) bool { return v.number == c.Version })
	if i < 0 {
		return s.unchanged() // the version is too old
	}
	v := &s.recent[i]
	op := "sign directory"
	set := s.signers.of(c.Version)
	switch {
	case int(c.Signer) >= len(set.Signers):
		return s.refuse(fault.New(fault.Invalid, op, "signer %d of %d", c.Signer, len(set.Signers)))
	case v.digest != c.Digest:
		return s.refuse(fault.New(fault.Corrupt, op,
			"version %d: signer %d computed digest %x, this member %x", c.Version, c.Signer,
			c.Digest[:4], v.digest[:4]))
	case !directory.VerifySignature(set.Signers[c.Signer], v.body, c.Sig):
		return s.refuse(fault.New(fault.Unauthenticated, op, "version %d: signature of signer %d is wrong",
			c.Version, c.Signer))
	}
	at, have := slices.BinarySearchFunc(v.sigs, c.Signer, func(g directory.Signature,
		n uint8) int {
		return int(g.Signer) - int(n)
	})
	if have {
		return s.unchanged()
	}
	v.sigs = slices.Insert(v.sigs, at, directory.Signature{Signer: c.Signer, Sig: c.Sig})
	if len(v.sigs) < int(set.T) || v.number < s.signedNo {
		return s.unchanged()
	}
	newer := v.number > s.signedNo
	s.signed, s.signedNo = &directory.Signed{Body: v.body, Annex: v.annex, Signatures: slices.Clone(v.sigs)}, v.number
	return Result{Version: s.Version(), Signed: newer}
}

// commit creates the next version from the state. Its date may precede the previous one's if an earlier clock
// was wrong; only the version number orders directories.
func (s *State) commit(now unixms.Time) Result {
	s.clock = now
	if protocol := s.listing().Protocol(); protocol >= directory.LongKeepProtocol {
		s.params = s.params.Under(protocol) // for devices of an earlier release
	}
	// This version may complete the upgrade from release 0.7, which only suspended them.
	s.endLapsed(s.Roster(), s.params, now)
	d := directory.Directory{
		Cluster: s.cluster, Version: s.nextVersion(), IssuedAt: s.clock,
		ValidUntil: s.clock.Add(directory.Validity), Expired: s.expired,
		Params: s.params, Swarms: s.swarms, Slots: s.slots, Moving: s.moving, Charter: s.Admins().Charter,
	}
	if s.lastSwarm != d.Newest() {
		d.LastSwarm = s.lastSwarm
	}
	if len(s.recent) > 0 {
		d.Previous = s.recent[len(s.recent)-1].digest
	}
	for i := range s.nodes {
		d.Nodes = append(d.Nodes, s.withRole(s.nodes[i].node))
	}
	annex := s.annex.Encode()
	d.AnnexDigest = directory.AnnexDigest(annex)
	body, err := d.Encode()
	if err != nil { // cannot happen while the limits of commands are within those of a directory
		return s.refuse(fault.Wrap(fault.Internal, "make directory version", err))
	}
	if len(s.recent) == keepVersions {
		s.recent = slices.Delete(s.recent, 0, 1)
	}
	s.recent = append(s.recent, version{number: d.Version, body: body, annex: annex, digest: directory.Digest(body)})
	return Result{Version: d.Version, Changed: true}
}

// SignCurrent returns the Sign command of a member for the current version.
func SignCurrent(key private.SigningKey, signer uint8, number uint64, body []byte) *Sign {
	return &Sign{Version: number, Digest: directory.Digest(body), Signer: signer,
		Sig: directory.Sign(key, body)}
}
