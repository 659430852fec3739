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

// What operators order. The cluster's admin key signs an order; any node takes it.
type (
	Verb   = dirstate.Verb
	Order  = dirstate.Order
	Ticket = dirstate.Ticket
	Move   = dirstate.Move

	Transfer = dirstate.Transfer
)

// The verbs: the first three are about a node, the next two about a ticket, Limit about all, the others about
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

// MaxTicketLife is how long a ticket may hold.
const MaxTicketLife = dirstate.MaxTicketLife

// SignOrder returns what Operate takes.
func SignOrder(admin private.SigningKey, o Order) []byte {
	return dirstate.Encode(dirstate.NewOperate(admin, &o))
}

// Foresee returns which replicas an order about a node would move, and which would wait because no node can
// take them. Errors: Unavailable (there is no directory yet), NotFound.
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

// SignerChange says which nodes shall sign the directory, and which no longer. Recover founds the directory
// anew, for when too few of its signers are left to change anything. Renew changes nobody: the admin key
// signs who signs now, who can then go on replacing each other.
type SignerChange struct {
	Add, Remove    []ident.NodeID
	Recover, Renew bool
}

// Operate brings a signed order to the directory and returns once it is in its log. What follows from it goes
// on by itself, whoever waits for it.
//
// Errors: Unauthenticated (another key signed it), Denied (clocks are apart, or the node must not leave),
// NotFound, Stale (a newer order was given), Invalid, Unavailable (no quorum; trying again is safe).
func (n *Node) Operate(ctx context.Context, order []byte) error {
	return n.dir.Operate(ctx, order)
}

// Tickets returns what still lets nodes join. Errors: Unavailable (this node does not sign the directory, and
// does not know).
func (n *Node) Tickets() (out []Ticket, err error) {
	return n.dir.Tickets()
}

// Signers returns the newest set of signers, and those that have been proposed but have too few votes; the
// latter only on a node that is a signer.
func (n *Node) Signers() (now *directory.SignerSet, proposed []directory.SignerSet) {
	return n.dir.Signers()
}

// NextSigners returns the set that a change leads to, for the admin key to sign. For a recovery it first
// looks for the newest directory on all nodes that answer, and this node comes first: it will found the
// group.
//
// Errors: Invalid (no signer or too many would be left, or nothing changes), NotFound (a node that is not in
// the directory), Unavailable (no directory).
func (n *Node) NextSigners(ctx context.Context, c SignerChange) (*directory.SignerSet, error) {
	return n.dir.NextSigners(ctx, dirservice.SignerChange(c))
}

// VoteSigners casts this node's vote, as a signer, for a change, and returns the set with the votes that it
// has. Errors: those of NextSigners, Denied (this node is no signer, or the admin key must sign), Unavailable
// (the directory has no leader).
func (n *Node) VoteSigners(ctx context.Context, c SignerChange) (*directory.SignerSet, error) {
	return n.dir.VoteSigners(ctx, dirservice.SignerChange(c))
}

// AppointSigners brings a set with votes to the directory. One that founds the directory anew is taken over
// by this node at once, and all others learn of it from each other. Errors: Denied (too few votes for that,
// or of nobody who has one), Stale (the signers changed meanwhile), Unavailable (the directory has no
// leader).
func (n *Node) AppointSigners(ctx context.Context, set *directory.SignerSet) error {
	return n.dir.AppointSigners(ctx, set)
}

// PublishOnionKeys makes keys the node's onion keys in the directory and returns once they are in its log.
// Before Run it only remembers them for the node's first registration, which saves a version.
//
// Errors: Invalid (more than directory.MaxOnionKeys, or periods that do not rise), Unavailable (ctx ended
// first; the node goes on trying), and what the directory refuses with.
func (n *Node) PublishOnionKeys(ctx context.Context, keys []directory.OnionKey) error {
	return n.dir.PublishOnionKeys(ctx, keys)
}
