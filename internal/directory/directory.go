// Package directory defines the signed view of a cluster that clients and nodes trust: the nodes with their
// keys and addresses, the swarms, and the swarm that stores each mailbox.
//
// Each signer computes a Directory from the committed log and signs it. A client accepts it with t of n
// signatures from the signers in its cluster file, or from their successors, whose chain of SignerSets
// accompanies each directory. The encoding is a fixed big-endian layout (docs/internals/formats/directory.md, section
// 4). The digest and the signatures cover the bytes as received.
package directory

import (
	"slices"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Role is a set of a node's roles.
type Role uint8

const (
	RoleDirectory Role = 1 << iota
	RoleStorage
	RoleRelay
)

// State is a node's lifecycle state.
type State uint8

const (
	Alive    State = 1
	Draining State = 2
	Dead     State = 3
	Removed  State = 4
)

// PeriodSeconds is the length of a relay's onion-key period: period = unix seconds / PeriodSeconds.
const PeriodSeconds = 21_600

// OnionKeySize is the size of an X-Wing (MLKEM768-X25519) public key in bytes.
const OnionKeySize = 1216

// OnionKey is a relay's public key for one period.
type OnionKey struct {
	Period uint32
	Key    [OnionKeySize]byte
}

// Node is one node as clients and other nodes see it.
type Node struct {
	ID          ident.NodeID
	Key         [32]byte // Ed25519; ID is its hash
	Roles       Role
	State       State
	Incarnation uint32   // how often the node lost all its data; at most MaxIncarnation
	Weight      uint16   // see Labels
	PeerAddr    string   // host:port of the node-to-node listener; may be a name
	ClientAddrs []string // host:port of the client listener, tried in parallel; see also WebAddrs
	Zone        string
	Operator    string
	OnionKeys   []OnionKey // sorted by period; at most 8
	Rebuilt     []Rebuilt  // sorted by group; at most MaxRebuilt
}

// Rebuilt records that a node rebuilt its replica of a group after damage or data loss.
type Rebuilt struct {
	Group ident.SwarmID // ident.DirectoryGroup is the directory's
	Times uint16        // from 1
}

// ReplicaIncarnation returns the number of the node's current replica of a group. A replica that lost its votes
// restarts with a higher number, so that it never votes under its old identity.
func (n *Node) ReplicaIncarnation(group ident.SwarmID) uint32 {
	times := uint16(0)
	for _, r := range n.Rebuilt {
		if r.Group == group {
			times = r.Times
		}
	}
	return n.Incarnation<<16 | uint32(times)
}

// Swarm is one Raft group of replicas.
type Swarm struct {
	ID       ident.SwarmID
	Config   uint64         // configuration number; increases with every change of the fields below
	Replicas []ident.NodeID // sorted
	// A replica moves in two steps. While Joining is set, that node receives a copy, and Leaving, still in
	// Replicas, is the node that it replaces (zero: none). Then the joining node enters Replicas, and Leaving,
	// no longer in Replicas, is removed from the Raft group.
	Joining, Leaving ident.NodeID
}

// Members returns the nodes in the swarm's Raft group: its replicas, and those that are joining or leaving.
func (w *Swarm) Members() []ident.NodeID {
	out := slices.Clone(w.Replicas)
	for _, id := range []ident.NodeID{w.Joining, w.Leaving} {
		if !id.IsZero() && !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return out
}

// HasMember reports whether a node is among the Members.
func (w *Swarm) HasMember(id ident.NodeID) bool {
	return slices.Contains(w.Replicas, id) || !id.IsZero() && (id == w.Joining || id == w.Leaving)
}

// Wanted returns the nodes that should be voters in the swarm's group.
func (w *Swarm) Wanted() []ident.NodeID {
	out := slices.Clone(w.Replicas)
	if !w.Joining.IsZero() {
		out = append(out, w.Joining)
	}
	return out
}

// SlotRange assigns the slots First to Last to a swarm.
type SlotRange struct {
	First, Last ident.Slot
	Swarm       ident.SwarmID
	Config      uint64 // configuration number of these slots
}

// SlotMove is a move of slots between swarms. From owns the slots until the directory assigns them to To,
// which it does once majorities of both swarms report the same digest.
type SlotMove struct {
	ID          uint64 // the version of the directory that began it
	Number      uint64 // the version that began its last step
	First, Last ident.Slot
	From, To    ident.SwarmID
	Behind      uint16 // slots that move after these
	Frozen      bool   // neither swarm accepts requests for these slots
}

// Params are the cluster's parameters that clients need.
type Params struct {
	StampDifficulty uint8  // bits of the proof-of-work stamp on requests without authority
	QuotaBytes      uint64 // see Directory.MailboxBytes
	CircuitsPerConn uint16 // circuits that a client may hold on one guard
	MaxFileBytes    uint64
	Bounds
	Options Options
}

// Directory is one version of the view. Nodes are sorted by ID, swarms by ID, slot ranges by First; the
// ranges of a complete directory cover all slots (none at all before the first swarms exist).
type Directory struct {
	Cluster    ident.ClusterID
	Version    uint64
	Previous   [32]byte // digest of the version before
	IssuedAt   unixms.Time
	ValidUntil unixms.Time
	Params     Params
	Nodes      []Node
	Swarms     []Swarm
	Slots      []SlotRange
	// The highest swarm ID ever used, if that swarm is retired; IDs are not reused. 0: it is the last of Swarms.
	LastSwarm ident.SwarmID
	Moving    *SlotMove // nil: no slots move
	// The charter in force. The signers attest it, so that no node can withhold a revocation.
	Charter CharterID
	Expired ExpiredPeriods // none before ExpiredProtocol

	AnnexDigest [32]byte // zero: there is none, as always before PlacementProtocol
	Annex       Annex    // set by Signed.Decode if it accompanies the directory
}

// Signature is one signer's signature: its index in the set of signers, and the bytes.
type Signature struct {
	Signer uint8
	Sig    [64]byte
}

// Signed is a directory in its wire form, with signatures.
type Signed struct {
	Charters   []Charter   // all changes of the admin keys, in order
	Sets       []SignerSet // the chain from the cluster file's signers to this version's, and on to the newest
	Body       []byte      // an encoded Directory
	Annex      []byte      // its encoded Annex, which clients do not get
	Signatures []Signature
}

// Node returns the node with the given ID.
func (d *Directory) Node(id ident.NodeID) (*Node, bool) {
	for i := range d.Nodes {
		if d.Nodes[i].ID == id {
			return &d.Nodes[i], true
		}
	}
	return nil, false
}

// Swarm returns the swarm with the given ID.
func (d *Directory) Swarm(id ident.SwarmID) (*Swarm, bool) {
	for i := range d.Swarms {
		if d.Swarms[i].ID == id {
			return &d.Swarms[i], true
		}
	}
	return nil, false
}

// Newest returns the highest swarm ID ever used, or 0 if there was none.
func (d *Directory) Newest() ident.SwarmID {
	if len(d.Swarms) == 0 {
		return d.LastSwarm
	}
	return max(d.LastSwarm, d.Swarms[len(d.Swarms)-1].ID)
}

// SwarmOf returns the swarm that stores mailbox m; false before the first swarms exist.
func (d *Directory) SwarmOf(m ident.MailboxID) (*Swarm, bool) { return d.SwarmOfSlot(m.Slot()) }

// HasSlots reports whether a swarm owns any slot. A new one and a merged one do not.
func (d *Directory) HasSlots(id ident.SwarmID) bool {
	return slices.ContainsFunc(d.Slots, func(r SlotRange) bool { return r.Swarm == id })
}

// SwarmOfSlot returns the swarm that has a slot; false before the first swarms exist.
func (d *Directory) SwarmOfSlot(slot ident.Slot) (*Swarm, bool) {
	for i := range d.Slots {
		if d.Slots[i].First <= slot && slot <= d.Slots[i].Last {
			return d.Swarm(d.Slots[i].Swarm)
		}
	}
	return nil, false
}

// OnionKey returns the node's onion key for the period, or else its newest earlier one.
func (n *Node) OnionKey(period uint32) (*OnionKey, bool) {
	var best *OnionKey
	for i := range n.OnionKeys {
		if n.OnionKeys[i].Period <= period {
			best = &n.OnionKeys[i]
		}
	}
	return best, best != nil
}
