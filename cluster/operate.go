package cluster

import (
	"context"

	"github.com/starling-swarm/starling/cluster/internal/dirservice"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// Operators change the cluster with orders. The admin key signs an order, and any node accepts it.
type (
	Verb       = dirstate.Verb
	Order      = dirstate.Order
	JoinTicket = dirstate.Ticket
	Move       = dirstate.Move

	Transfer = dirstate.Transfer
)

// Verbs of orders. The first three concern a node, the next two a ticket, Limit the cluster, and the rest
// slots.
const (
	Drain   = dirstate.Drain
	Undrain = dirstate.Undrain
	Remove  = dirstate.Remove
	Admit   = dirstate.Admit
	Revoke  = dirstate.Revoke
	Limit   = dirstate.Limit

	Split     = dirstate.Split
	Merge     = dirstate.Merge
	MoveSlots = dirstate.MoveSlots
	Halt      = dirstate.Halt
)

// MaxTicketLife is the longest lifetime of a ticket (join token).
const MaxTicketLife = dirstate.MaxTicketLife

// SignOrder signs an order and encodes it for Operate.
func SignOrder(admin private.SigningKey, o Order) []byte {
	return dirstate.Encode(dirstate.NewOperate(admin, &o))
}

// Foresee is the dry run of an order about a node. It returns the replicas that would move, and those that
// would wait because no node has room for them. Errors: Unavailable (no directory yet), NotFound.
func (n *Node) Foresee(verb Verb, id ident.NodeID) (moves, waiting []Move, err error) {
	const op = "foresee moves"
	d, _ := n.view.Current()
	if d == nil {
		return nil, nil, fault.New(fault.Unavailable, op, "this node has no directory yet")
	}
	if _, ok := d.Node(id); !ok {
		return nil, nil, fault.New(fault.NotFound, op, "the directory does not list node %s", id.Short())
	}
	moves, waiting = dirstate.Foresee(d, verb, id)
	return moves, waiting, nil
}

// SignerChange lists the nodes to add to and remove from the directory's signers. Recover creates a new
// directory group, for when too few signers are left to commit a change. Renew keeps the set and has the
// admin key sign it, which resets the number of changes that the signers can make by their own votes.
type SignerChange struct {
	Add, Remove    []ident.NodeID
	Recover, Renew bool
}

// Operate submits a signed order and returns once the directory has committed it. The cluster then carries
// out the order in the background.
//
// Errors: Unauthenticated (another key signed it), Denied (clock skew, or the node must not leave), NotFound,
// Stale (a newer order exists), Invalid, Unavailable (no quorum; retrying is safe).
func (n *Node) Operate(ctx context.Context, order []byte) error {
	return n.dir.Operate(ctx, order)
}

// Tickets returns the join tokens that are still valid. Errors: Unavailable (this node is not a signer).
func (n *Node) Tickets() (out []JoinTicket, err error) {
	return n.dir.Tickets()
}

// Signers returns the newest signer set. On a signer it also returns proposed sets that lack votes.
func (n *Node) Signers() (now *directory.SignerSet, proposed []directory.SignerSet) {
	return n.dir.Signers()
}

// NextSigners returns the signer set that results from a change, for the admin key to sign. For a recovery it
// first fetches the newest directory from all reachable nodes, and lists this node first because it will
// create the group.
//
// Errors: Invalid (no signers or too many would result, or nothing changes), NotFound (a node is not in the
// directory), Unavailable (no directory).
func (n *Node) NextSigners(c SignerChange) (*directory.SignerSet, error) {
	return n.dir.NextSigners(dirservice.SignerChange(c))
}

// VoteSigners casts this signer's vote for a change, and returns the set with its votes so far. Errors: those
// of NextSigners, Denied (this node is not a signer, or the admin key must sign), Unavailable (the directory
// has no leader).
func (n *Node) VoteSigners(ctx context.Context, c SignerChange) (*directory.SignerSet, error) {
	return n.dir.VoteSigners(ctx, dirservice.SignerChange(c))
}

// AppointSigners submits a signer set with its votes. This node adopts a recovery set at once, and it spreads
// from node to node. Errors: Denied (too few votes, or none from a voter), Stale (the signers have changed),
// Unavailable (the directory has no leader).
func (n *Node) AppointSigners(ctx context.Context, set *directory.SignerSet) error {
	if err := n.dir.AppointSigners(ctx, set); err != nil {
		return err
	}
	n.logAppointment(set)
	return nil
}

// PublishOnionKeys sets the node's onion keys and returns once the directory has committed them. Before Run
// it only records them for the first registration, which saves a version.
//
// Errors: Invalid (more than directory.MaxOnionKeys, or periods that do not increase), Unavailable (ctx
// ended; the node keeps trying), and the directory's rejections.
func (n *Node) PublishOnionKeys(ctx context.Context, keys []directory.OnionKey) error {
	return n.dir.PublishOnionKeys(ctx, keys)
}

// AnnounceWeb makes the directory list addr, a URL, as the node's web endpoint; "" withdraws it. It does not wait for
// the directory.
func (n *Node) AnnounceWeb(addr string) { n.dir.AnnounceWeb(addr) }
