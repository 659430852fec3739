package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// A node is outdated while the directory lists it below directory.OldestProtocol. The nodes of such a release are all stopped,
// and then started with this one. Until the last has registered or is removed, the cluster can only finish that upgrade: no
// node is ready, swarms leave out the outdated ones, and clients wait.

// checkUpgradeOrder refuses to upgrade an outdated node while another runs its release. It changes nothing, so the node can
// go on with that release. A node that has registered with a later one may start, or nobody could remove the others.
func checkUpgradeOrder(ctx context.Context, cfg Config) error {
	signed := layout1View(cfg.Dir)
	if signed == nil {
		signed, _ = dirview.Read(filepath.Join(cfg.Dir, viewFile)) // a damaged copy is fetched again
	}
	if signed == nil {
		return nil
	}
	d, err := cfg.ClusterFile.Verify(signed)
	if err != nil {
		return nil // New reports or replaces it
	}
	if self, listed := d.Node(cfg.id()); !listed || !self.Outdated() {
		return nil
	}
	if cfg, err = cfg.withDefaults(); err != nil {
		return err
	}
	return refuseOutdatedPeers(ctx, &cfg, d)
}

// refuseOutdatedPeers asks the other outdated nodes of d for their status, and fails if one names no release, as all before
// directory.OldestRelease do. Nodes that do not answer count as stopped.
func refuseOutdatedPeers(ctx context.Context, cfg *Config, d *directory.Directory) error {
	identity, err := rpc.NewIdentity(cfg.Identity)
	if err != nil {
		return err
	}
	dialer := rpc.NewPeerDialer(identity, cfg.Faults.Dial)
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	running := make([]string, len(d.Nodes))
	var asking errgroup.Group
	for i, e := range d.Nodes {
		if e.ID == cfg.id() || !e.Outdated() {
			continue
		}
		asking.Go(func() error {
			conn, err := dialer.GRPC(e.ID, func() (string, error) { return e.PeerAddr, nil })
			if err != nil {
				return err
			}
			defer conn.Close()
			if release, err := (wire.Peer{Conn: conn}).Release(ctx); err == nil && release == "" {
				running[i] = e.ID.Short() + " at " + e.PeerAddr
			}
			return nil
		})
	}
	if err := asking.Wait(); err != nil {
		return err
	}
	running = slices.DeleteFunc(running, func(name string) bool { return name == "" })
	if len(running) == 0 {
		return nil
	}
	return fault.Mismatch("upgrade node", "a release before %s, which cannot work with this one, runs on node %s: stop all "+
		"nodes, then start the new swarmd on each", directory.OldestRelease, strings.Join(running, ", "))
}

// checkRaftPeer keeps an outdated node out of the swarms, whose commands it would apply differently. The directory's group
// stays open to it, because that records upgrades and removals.
func (n *Node) checkRaftPeer(id ident.NodeID, group ident.SwarmID) error {
	d, _ := n.view.Current()
	if d == nil || supervisor.IsDirectory(group) || !isOutdated(d, id) {
		return nil
	}
	return d.CheckReleases()
}

// refusalFor returns the problem that an outdated node is told when it asks for this node's status, so that its own status
// shows why it has no swarms. It is empty for any other node.
func (n *Node) refusalFor(id ident.NodeID) []string {
	d, _ := n.view.Current()
	if d == nil || !isOutdated(d, id) {
		return nil
	}
	return []string{fmt.Sprintf("it refuses node %s, which is older than release %s: stop that node, and start the new "+
		"swarmd there", id.Short(), directory.OldestRelease)}
}

func isOutdated(d *directory.Directory, id ident.NodeID) bool {
	e, listed := d.Node(id)
	return listed && e.Outdated()
}
