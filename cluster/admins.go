package cluster

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirservice"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Admins returns the keys that operate the cluster. On a signer it also returns the charters that lack votes.
func (n *Node) Admins() (now directory.Admins, ballots []directory.Charter) {
	return n.view.Admins(), n.dir.Ballots()
}

// Amend submits the next charter with the vote of an admin key or of a signer.
//
// Errors: Denied (no valid vote), Stale (the admin keys or the signers have changed), Limited, Invalid (with
// fault.ErrVersion until the nodes are upgraded), Unavailable (the directory has no leader).
func (n *Node) Amend(ctx context.Context, c *directory.Charter) error { return n.dir.Amend(ctx, c) }

// Refound makes the stopped node of cfg the only signer of its cluster, by the authority of a successor key that no
// admin key or signer has approved. It returns the cluster file that the node needs from now on. Other nodes and
// clients follow only with that file.
//
// Errors: Unavailable (the node has no directory), Denied (it was removed), and those of the disk.
func Refound(cfg Config, successor private.SigningKey) (*directory.ClusterFile, error) {
	const op = "continue under a new link"
	path := filepath.Join(cfg.Dir, viewFile)
	last, err := dirview.Read(path)
	if err != nil {
		return nil, err
	}
	if last == nil || last.IsFormat1() {
		return nil, fault.New(fault.Unavailable, op, "this node has no directory: start it once, or restore a backup")
	}
	file := cfg.ClusterFile.SucceededBy(successor.Public())
	signed, err := Resign(file, last, successor, cfg.Identity)
	if err != nil {
		return nil, err
	}
	d, err := signed.Decode()
	if err != nil {
		return nil, err
	}
	if _, listed := d.Node(cfg.id()); !listed || isRemoved(d, cfg.id()) {
		return nil, fault.New(fault.Denied, op, "this node is not in the cluster: run the command on one that is")
	}
	if err := endInvitations(filepath.Join(cfg.Dir, rosterFile)); err != nil {
		return nil, err
	}
	return file.Current(d, cfg.id()), safefile.Replace(path, dirview.Encode(signed))
}

// endInvitations withdraws all invitations in a stored roster. Their links lead to the former admin keys.
func endInvitations(path string) error {
	stored, _ := os.ReadFile(path)
	r, intact := dirservice.DecodeRoster(stored)
	if !intact { // there is none, or the node fetches it again
		return nil
	}
	return safefile.Replace(path, dirservice.EncodeRoster(r.WithoutInvitations(unixms.Of(time.Now()))))
}

// Resign returns the directory of last under the root key of file, which must be admin. It drops all charters, and makes
// node the only signer. It does not verify last. Errors: Invalid, Denied.
func Resign(file *directory.ClusterFile, last *directory.Signed, admin,
	node private.SigningKey) (*directory.Signed, error) {
	d, err := last.Decode()
	if err != nil {
		return nil, err
	}
	d.Charter = directory.CharterID{}
	d.Params.SetBeganEmpty(false) // devices would give up the groups that this link inherits
	return signAlone(file, d, &directory.Signed{Sets: last.Sets, Body: last.Body}, admin, node, time.Now())
}

// FollowSuccessor gives the stopped node of cfg the directory of a cluster that another node has refounded.
// cfg.ClusterFile must be that node's. Errors: those of directory.ClusterFile.Verify, Denied (the directory does not
// list this node), and those of the disk.
func FollowSuccessor(cfg Config, signed *directory.Signed) error {
	d, err := cfg.ClusterFile.Verify(signed)
	if err != nil {
		return err
	}
	if _, listed := d.Node(cfg.id()); !listed || isRemoved(d, cfg.id()) {
		return fault.New(fault.Denied, "follow the new link",
			"this node is not in that cluster: its machine can join after swarmd reset")
	}
	return safefile.Replace(filepath.Join(cfg.Dir, viewFile), dirview.Encode(signed))
}
