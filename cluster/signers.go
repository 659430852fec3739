package cluster

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// runDirectoryGroup keeps this node's part in the directory's group in step with the newest signers: it joins when
// they list it, and ends with a group that it has left or that was founded anew.
func (n *Node) runDirectoryGroup(ctx context.Context) error {
	parts, ctx := errgroup.WithContext(ctx)
	var part *directoryMembership
	for first := true; ; first = false {
		viewed := n.view.Changes()
		set := n.view.SignerSet()
		if g := n.dirGroup.Load(); part != nil && (part.founding != set.Group || g != nil && g.left(set)) {
			n.cfg.Logger.Info("this node leaves the directory", "signers", set.Number)
			part.end()
			part = nil
		}
		// A node that is no signer any more may still be a member of the group.
		if part == nil && (n.view.IsSigner(n.id) || first && supervisor.Exists(n.sup.DirectoryDir(set.Group))) {
			mine, cancel := context.WithCancel(ctx)
			p := &directoryMembership{n: n, founding: set.Group, cancel: cancel, ended: make(chan struct{})}
			parts.Go(func() error {
				defer close(p.ended)
				return n.sup.Supervise(mine, supervisor.DirectoryGroup(p.founding), func() (supervisor.Replica, error) { return n.openDirectory(mine, set) }, nil)
			})
			part = p
		}
		select {
		case <-viewed:
		case <-ctx.Done():
			if part != nil {
				part.cancel()
			}
			return parts.Wait()
		}
	}
}

// directoryMembership is a node's part in one group of the directory, from joining to leaving.
type directoryMembership struct {
	n        *Node
	founding uint32
	cancel   context.CancelFunc
	ended    chan struct{}
}

// end closes the replica; whoever goes on does so without it.
func (p *directoryMembership) end() {
	p.cancel()
	<-p.ended
	if g := p.n.dirGroup.Load(); g != nil {
		g.Crash()
	}
}

// left reports whether the group has removed this node, which is no signer any more. Until then the others
// may need its vote.
func (g *dirGroup) left(set *directory.SignerSet) bool {
	if _, listed := set.Index(g.n.id); listed {
		return false
	}
	servers, _, err := g.group.Servers()
	return err == nil && len(servers) > 0 && !g.has(g.n.id)
}

// has reports whether a node is a member of the group as this replica knows it.
func (g *dirGroup) has(id ident.NodeID) bool {
	servers, _, err := g.group.Servers()
	if err != nil {
		return false
	}
	for _, s := range servers {
		if s.ID.Node == id {
			return true
		}
	}
	return false
}

// admitDirectory says whether a node may speak in the directory's group. One that speaks of a group in which
// this node has no part yet knows of newer signers: their sets are fetched from it, and it will try again.
// Who leaves may speak until who comes has signed, because it may be the one that lets the others in.
func (n *Node) admitDirectory(id ident.NodeID, group ident.SwarmID) bool {
	g := n.dirGroup.Load()
	if g != nil && supervisor.DirectoryGroup(g.foundingSet) == group {
		return n.view.IsSigner(id) || g.has(id) || slices.Contains(n.view.SignedBy(), id)
	}
	if group >= supervisor.DirectoryGroup(n.view.SignerSet().Group) {
		n.fetchDirectory(id)
	}
	return false
}

// Members implements consensus.Judge.
func (g *dirGroup) Members(o consensus.Offer, had, want []consensus.Server) error {
	var listed []consensus.ServerID
	g.fsm.with(func(s *dirstate.State) { listed = g.members(s) })
	unknown, err := supervisor.CheckMembers(listed, had, want)
	if err == nil && !unknown {
		return nil
	}
	// It may be from the time of earlier signers.
	doubt := g.confirmEntry(o)
	if applied, _ := g.fsm.Applied(); doubt != nil && err != nil && applied+1 >= o.Index {
		return err // nothing comes before it that could say why
	}
	return doubt
}

// confirmEntry wants a majority of the signers, of the newest or of those before, to have an entry that this
// replica cannot judge by itself. Errors: Unavailable.
func (g *dirGroup) confirmEntry(o consensus.Offer) (err error) {
	for _, signers := range [][]ident.NodeID{g.n.view.SignerNodes(), g.n.view.SignedBy()} {
		if slices.Contains(signers, o.Leader) {
			if err = g.n.sup.CommittedElsewhere(ident.DirectoryGroup, signers, o); err == nil {
				return nil
			}
		}
	}
	if err == nil {
		err = fault.New(fault.Unavailable, "check members", "the leader %s is no signer", o.Leader.Short())
	}
	return err
}

// fetchDirectory takes over the newest directory of one node.
func (n *Node) fetchDirectory(id ident.NodeID) {
	ctx, cancel, err := n.callContext(context.Background())
	if err != nil {
		return
	}
	defer cancel()
	ctx, end := context.WithTimeout(ctx, peers.Timeout)
	defer end()
	n.peers.FetchFrom(ctx, id)
}

// directoryFounders are the first members of a directory group, if it may still have to be founded: all
// signers of the cluster file, or the one that founds it anew.
func (n *Node) directoryFounders(set *directory.SignerSet) (out []consensus.Server) {
	_, signed := n.view.Current()
	founded := n.view.Version() >= max(1, uint64(set.Group)*directory.VersionsPerSet) && !signed.Legacy()
	if set.Number != set.Group || founded {
		return nil
	}
	nodes := set.Nodes()
	if set.Group > 0 {
		if nodes = nodes[:1]; nodes[0] != n.id {
			return nil
		}
	}
	for _, id := range nodes {
		out = append(out, consensus.Server{ID: consensus.ServerID{Node: id}})
	}
	return out
}

// fetchFromAll takes over the newest directory that any node has.
func (n *Node) fetchFromAll() {
	d, _ := n.view.Current()
	if d == nil {
		return
	}
	var all sync.WaitGroup
	for i := range d.Nodes {
		if id := d.Nodes[i].ID; id != n.id && d.Nodes[i].State != directory.Removed {
			all.Go(func() { n.fetchDirectory(id) })
		}
	}
	all.Wait()
}
