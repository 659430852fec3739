package directory

import (
	"slices"
	"strings"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// A Protocol numbers what a release of swarmd can do. Nodes of protocol 2 and above work together, and serve
// clients of all those releases. A release that adds a request, a command or a field that earlier nodes
// would refuse raises CurrentProtocol, and uses the addition only once Directory.Require allows it.
type Protocol uint16

const (
	// BaseProtocol is the protocol of nodes that announce none: those of release 0.2.
	BaseProtocol Protocol = 2
	// CurrentProtocol is the protocol of this release.
	CurrentProtocol Protocol = 7
)

// The features, each with the first protocol that has it. Code names the feature, never the number.
const (
	// Release 0.3.
	BackupProtocol    Protocol = 3 // cluster backups
	CallsProtocol     Protocol = 3 // call relays
	FloorProtocol     Protocol = 3 // the command that raises a swarm's floor
	OptionsProtocol   Protocol = 3 // the settings in Options
	PermitProtocol    Protocol = 3 // requests that carry a permit
	ReachProtocol     Protocol = 3 // a node tries another's ports on request
	RecopyProtocol    Protocol = 3 // a step of a transfer starts again if its copies differ
	ReplayProtocol    Protocol = 3 // replays of forwarded requests
	RosterProtocol    Protocol = 3 // the roster of users, and invitations
	UsernamesProtocol Protocol = 3 // usernames

	// Release 0.4.
	DevicesProtocol   Protocol = 4 // lists of devices in the roster
	JoinCheckProtocol Protocol = 4 // a joining node listens, so that its ports can be tried
	PushProtocol      Protocol = 4 // push notifications
	ShrinkProtocol    Protocol = 4 // the orders Shrink and Lost, and fewer signers
	TransfersProtocol Protocol = 4 // one command starts both a split and a step of a transfer

	// Release 0.5.
	CharterProtocol    Protocol = 5 // the admin keys can change
	InvitersProtocol   Protocol = 5 // the roster's verbs Set and InviteInviters
	KeepProtocol       Protocol = 5 // mail stays for keep-days, and old mail gives way in a full mailbox
	LoanProtocol       Protocol = 5 // call relays take loans
	OutlineProtocol    Protocol = 5 // snapshots that are kept as outlines, and digests on request
	SharingProtocol    Protocol = 5 // higher defaults of Bounds.Subscriptions and Bounds.Mailboxes
	WithdrawalProtocol Protocol = 5 // a node orders its own removal

	// Release 0.6.
	FilesProtocol Protocol = 6 // swarms enforce the limits of files, and delete files by order
	FetchProtocol Protocol = 6 // the service Replicas
	LossProtocol  Protocol = 6 // the command Loss, which tells devices of lost data
	DeltaProtocol Protocol = 6 // the roster travels as deltas and in parts, and a status has its serial
	StepsProtocol Protocol = 6 // each transfer of slots begins with a small step

	PlacementProtocol Protocol = 6 // the annex, and placement by confirmed labels

	OwnInvitationsProtocol Protocol = 6 // users withdraw their invitations

	// Release 0.7.
	ExpiredProtocol Protocol = 7 // the directory lists the periods whose files an admin has deleted
	NoRoomProtocol  Protocol = 7 // signers report nodes that have no room for a replica
	ContestProtocol Protocol = 7 // further recoveries neither prevent nor displace a contest
	EarlyProtocol   Protocol = 7 // early cells
	StewardProtocol Protocol = 7 // stewards, their orders and their view of the cluster
)

// protocolGroup is a number that no Raft group has. A node announces its protocol as the entry of
// Node.Rebuilt for this group. A field of its own would change the directory's format, which nodes and
// clients of protocol 2 refuse. They pass this entry on unchanged, and never let it decrease.
const protocolGroup ident.SwarmID = 1<<32 - 2

// Protocol returns the protocol that n has announced.
func (n *Node) Protocol() Protocol {
	return max(BaseProtocol, Protocol(n.ReplicaIncarnation(protocolGroup)))
}

// Announce sets the protocol of n. Call it once, after Rebuilt is complete.
func (n *Node) Announce(p Protocol) {
	n.Rebuilt = append(slices.Clip(n.Rebuilt), Rebuilt{Group: protocolGroup, Times: uint16(p)})
}

// Protocol returns the highest protocol that all nodes of the cluster have. Nodes that are down count, since
// they may return; removed ones do not.
func (d *Directory) Protocol() Protocol {
	var all []Protocol
	for i := range d.Nodes {
		if n := &d.Nodes[i]; n.State != Removed {
			all = append(all, n.Protocol())
		}
	}
	if len(all) == 0 {
		return BaseProtocol
	}
	return slices.Min(all)
}

// Require returns nil if all nodes have protocol p, which feature needs. Errors: Invalid with
// fault.ErrVersion, which names the nodes to upgrade.
func (d *Directory) Require(feature string, p Protocol) error {
	var behind []string
	for i := range d.Nodes {
		if n := &d.Nodes[i]; n.State != Removed && n.Protocol() < p {
			behind = append(behind, n.ID.Short()+" at "+n.PeerAddr)
		}
	}
	if len(behind) == 0 {
		return nil
	}
	return fault.Mismatch(feature, "off until all nodes have protocol %d: upgrade swarmd on node %s", p,
		strings.Join(behind, ", "))
}
