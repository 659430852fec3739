package dirservice

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// Host keeps this node's part in the directory's group in step with the newest signers: it joins when
// they list it, and ends with a group that it has left or that was founded anew.
func (svc *Service) Host(ctx context.Context, mux *consensus.Mux) error {
	svc.mux = mux
	parts, ctx := errgroup.WithContext(ctx)
	var part *directoryMembership
	for first := true; ; first = false {
		viewed := svc.view.Changes()
		set := svc.view.SignerSet()
		if g := svc.replica.Load(); part != nil && (part.founding != set.Group || g != nil && g.left(set)) {
			svc.cfg.Logger.Info("this node leaves the directory", "signers", set.Number)
			part.end()
			part = nil
		}
		// A node that is no signer any more may still be a member of the group.
		if part == nil && (svc.view.IsSigner(svc.id) || first && supervisor.Exists(svc.sup.DirectoryDir(set.Group))) {
			mine, cancel := context.WithCancel(ctx)
			p := &directoryMembership{svc: svc, founding: set.Group, cancel: cancel, ended: make(chan struct{})}
			parts.Go(func() error {
				defer close(p.ended)
				return svc.sup.Supervise(mine, supervisor.DirectoryGroup(p.founding), func() (supervisor.Replica, error) { return svc.openDirectory(mine, set) }, nil)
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
	svc      *Service
	founding uint32
	cancel   context.CancelFunc
	ended    chan struct{}
}

// end closes the replica; whoever goes on does so without it.
func (p *directoryMembership) end() {
	p.cancel()
	<-p.ended
	if g := p.svc.replica.Load(); g != nil {
		g.Crash()
	}
}

// left reports whether the group has removed this node, which is no signer any more. Until then the others
// may need its vote.
func (g *Replica) left(set *directory.SignerSet) bool {
	if _, listed := set.Index(g.svc.id); listed {
		return false
	}
	servers, _, err := g.group.Servers()
	return err == nil && len(servers) > 0 && !g.Has(g.svc.id)
}

// Has reports whether a node is a member of the group as this replica knows it.
func (g *Replica) Has(id ident.NodeID) bool {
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

// Admit says whether a node may speak in the directory's group. One that speaks of a group in which
// this node has no part yet knows of newer signers: their sets are fetched from it, and it will try again.
// Who leaves may speak until who comes has signed, because it may be the one that lets the others in.
func (svc *Service) Admit(id ident.NodeID, group ident.SwarmID) bool {
	g := svc.replica.Load()
	if g != nil && supervisor.DirectoryGroup(g.foundingSet) == group {
		return svc.view.IsSigner(id) || g.Has(id) || slices.Contains(svc.view.SignedBy(), id)
	}
	if group >= supervisor.DirectoryGroup(svc.view.SignerSet().Group) {
		svc.fetchDirectory(id)
	}
	return false
}

// fetchDirectory takes over the newest directory of one node.
func (svc *Service) fetchDirectory(id ident.NodeID) {
	ctx, cancel, err := svc.cfg.CallContext(context.Background())
	if err != nil {
		return
	}
	defer cancel()
	ctx, end := context.WithTimeout(ctx, peers.Timeout)
	defer end()
	svc.peers.FetchFrom(ctx, id)
}

// directoryFounders are the first members of a directory group, if it may still have to be founded: all
// signers of the cluster file, or the one that founds it anew.
func (svc *Service) directoryFounders(set *directory.SignerSet) (out []consensus.Server) {
	_, signed := svc.view.Current()
	founded := svc.view.Version() >= max(1, uint64(set.Group)*directory.VersionsPerSet) && !signed.Legacy()
	if set.Number != set.Group || founded {
		return nil
	}
	nodes := set.Nodes()
	if set.Group > 0 {
		if nodes = nodes[:1]; nodes[0] != svc.id {
			return nil
		}
	}
	for _, id := range nodes {
		out = append(out, consensus.Server{ID: consensus.ServerID{Node: id}})
	}
	return out
}

// fetchFromAll takes over the newest directory that any node has.
func (svc *Service) fetchFromAll() {
	d, _ := svc.view.Current()
	if d == nil {
		return
	}
	var all sync.WaitGroup
	for i := range d.Nodes {
		if id := d.Nodes[i].ID; id != svc.id && d.Nodes[i].State != directory.Removed {
			all.Go(func() { svc.fetchDirectory(id) })
		}
	}
	all.Wait()
}
