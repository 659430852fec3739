package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/unixms"
)

const rosterFile = "roster.bin"

// rosterLag is how long a guard waits for an unknown key, which another node may have just enrolled.
const rosterLag = 350 * time.Millisecond

// AdmitClient checks whether the client with the given pass may open a circuit at this node. admitted reports
// whether it still may. Errors: Unauthenticated (unknown client), Denied (revoked), Unavailable.
func (n *Node) AdmitClient(ctx context.Context, pass []byte) (admitted func() bool, err error) {
	admitted, err = n.checkPass(ctx, pass)
	if err == nil {
		rpc.Admit(ctx)
	}
	return admitted, err
}

// UserOf identifies the user that a pass admits, with all its devices and guests. It returns "" if there is none, or if the
// cluster is open, where anyone can make more keys.
func (n *Node) UserOf(pass []byte) string {
	if d, _ := n.view.Current(); d == nil || !d.Params.InviteOnly() {
		return ""
	}
	user, ok := n.dir.Roster().UserOf(unixms.Of(n.now()), admission.OpenPasses(pass, n.id)...)
	if !ok {
		return ""
	}
	return string(user[:])
}

func (n *Node) checkPass(ctx context.Context, pass []byte) (admitted func() bool, err error) {
	keys := admission.OpenPasses(pass, n.id)
	proven := len(keys) > 0
	check := func() error {
		switch d, _ := n.view.Current(); {
		case d == nil:
			return fault.New(fault.Unavailable, "admit client", "this node has no directory yet")
		case !d.Params.InviteOnly():
			return nil
		case !proven:
			return admission.ErrStranger()
		}
		return n.dir.Roster().Check(unixms.Of(n.now()), keys...)
	}
	admitted = func() bool { return check() == nil }
	if !proven {
		return admitted, check()
	}
	return admitted, n.awaitRoster(ctx, check)
}

// awaitRoster returns the result of check, which reads the roster. After a refusal it waits briefly for a newer one.
func (n *Node) awaitRoster(ctx context.Context, check func() error) error {
	if check() == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, rosterLag)
	defer cancel()
	n.dir.RefreshRoster()
	for {
		changed := n.dir.RosterChanges()
		if err := check(); err == nil || ctx.Err() != nil {
			if errors.Is(err, fault.Unauthenticated) && !n.dir.HasRoster() {
				err = fault.New(fault.Unavailable, "admit client", "this node has no roster yet")
			}
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

var errNoDirectory = fault.New(fault.Unavailable, "", "this node has no directory yet")

// standing returns what the roster says about the holder of a pass. Errors: as AdmitClient.
func (n *Node) standing(ctx context.Context, pass []byte) (s admission.Standing, err error) {
	d, _ := n.view.Current()
	keys := admission.OpenPasses(pass, n.id)
	if d == nil {
		return s, errNoDirectory
	}
	if len(keys) == 0 {
		return s, admission.ErrStranger()
	}
	err = n.awaitRoster(ctx, func() error {
		s, err = n.dir.Roster().StandingOf(d.Params, keys...)
		return err
	})
	return s, err
}

// WatchAdmission calls changed whenever a client may have lost its admission, until ctx ends.
func (n *Node) WatchAdmission(ctx context.Context, changed func()) {
	for ctx.Err() == nil {
		viewed, enrolled := n.view.Changes(), n.dir.RosterChanges()
		changed()
		select {
		case <-viewed:
		case <-enrolled:
		case <-ctx.Done():
		}
	}
}

// Enroll submits a signed admission.Change and returns once the directory has committed it. Errors: those of
// admission.OpenChange and Roster.Apply, Unavailable (no quorum; retrying is safe).
func (n *Node) Enroll(ctx context.Context, change []byte) error { return n.dir.Enroll(ctx, change) }

// Roster returns the users and invitations. A node that is not a signer fetches them from the signers first.
func (n *Node) Roster(ctx context.Context) *admission.Roster {
	n.dir.FetchRoster(ctx)
	return n.dir.Roster()
}

// ClusterFile returns the cluster file, updated with the nodes that clients can currently bootstrap from.
func (n *Node) ClusterFile() *directory.ClusterFile {
	d, _ := n.view.Current()
	return n.cfg.ClusterFile.Current(d, n.id)
}

// StoredClusterFile is Node.ClusterFile for a node that is stopped. dir is its data directory.
func StoredClusterFile(file *directory.ClusterFile, dir string) *directory.ClusterFile {
	return file.Current(storedDirectory(dir), ident.NodeID{})
}
