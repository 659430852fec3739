package cluster

import (
	"context"
	"net"
	"slices"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// Trust returns another node's access level on the peer listener. The directory's nodes and signers are
// members; nodes that gossip has verified may only ask to join.
func (n *Node) Trust(id ident.NodeID) rpc.Trust {
	d, _ := n.view.Current()
	if d != nil {
		if e, ok := d.Node(id); ok {
			if e.State != directory.Removed {
				return rpc.Member
			}
			return rpc.Applicant // so that it learns that it was removed
		}
	}
	if n.view.IsSigner(id) {
		return rpc.Member
	}
	if _, ok := n.neighbours.get(id); ok {
		return rpc.Applicant
	}
	return rpc.Stranger
}

// admitRaft rejects a Raft connection from a node outside the group. Cluster membership is not enough.
func (n *Node) admitRaft(c net.Conn, group ident.SwarmID) error {
	p, ok := c.(interface{ Peer() ident.NodeID })
	if !ok {
		return fault.New(fault.Internal, "accept raft connection", "does not name its peer")
	}
	id := p.Peer()
	if supervisor.IsDirectory(group) {
		ok = n.dir.Admit(id, group)
	} else {
		ok = n.view.IsReplica(group, id)
	}
	if !ok {
		return fault.New(fault.Denied, "accept raft connection", "node %s is not a member of group %s",
			id.Short(), group)
	}
	return n.checkRaftPeer(id, group)
}

// addrOf returns a node's current peer address. Gossip learns of a move first, but the directory also lists
// nodes that gossip has not seen.
func (n *Node) addrOf(id ident.NodeID) (string, error) {
	g, known := n.neighbours.get(id)
	if known && g.alive {
		return g.peerAddr, nil
	}
	if d, _ := n.view.Current(); d != nil {
		if e, ok := d.Node(id); ok {
			return e.PeerAddr, nil
		}
	}
	if known {
		return g.peerAddr, nil
	}
	return "", fault.New(fault.Unavailable, "dial node "+id.Short(), "address is not known")
}

// gossipAddrs returns the gossip addresses of the other nodes in the directory, as far as they are known. The
// machines in Config.Join may all have been replaced, and a node that has lost its data knows no others: it learns of
// the cluster only when one of them calls.
func (n *Node) gossipAddrs() map[ident.NodeID]string {
	d, _ := n.view.Current()
	if d == nil {
		return nil
	}
	addrs := make(map[ident.NodeID]string)
	for _, id := range dirview.ActiveNodes(d) {
		if addr := n.peerCache.GossipAddr(id); addr != "" {
			addrs[id] = addr
		}
	}
	return addrs
}

// GossipSeeds returns the gossip addresses at which a new node finds the cluster: this node's, and then those of the
// others that are running.
func (n *Node) GossipSeeds() []string {
	var others []string
	for id, addr := range n.gossipAddrs() {
		if g, ok := n.neighbours.get(id); ok && g.alive {
			others = append(others, addr)
		}
	}
	slices.Sort(others)
	return append([]string{n.cfg.GossipAdvertise}, others...)
}

// DialPeer returns the shared connection to another node's peer listener. The caller must not close it. Calls
// on it return *fault.Error.
func (n *Node) DialPeer(_ context.Context, id ident.NodeID) (grpc.ClientConnInterface, error) {
	if id == n.id {
		return nil, fault.New(fault.Invalid, "dial node "+id.Short(), "is this node")
	}
	return n.peers.Conn(id)
}

// DialLink opens a link for circuits to another node. Errors: Unavailable, Denied.
func (n *Node) DialLink(ctx context.Context, id ident.NodeID) (net.Conn, error) {
	n.mu.Lock()
	listener := n.listener
	n.mu.Unlock()
	if listener == nil {
		return nil, fault.New(fault.Unavailable, "dial node "+id.Short(), "this node is not running")
	}
	addr, err := n.addrOf(id)
	if err != nil {
		return nil, err
	}
	return listener.DialLink(ctx, n.dialer, addr, id)
}
