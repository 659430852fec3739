package dirservice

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
	"github.com/starling-swarm/starling/internal/ident"
)

// Host runs this node's replica of the directory until ctx ends. It opens one when the newest signer set
// lists the node, and closes it when the node has left the group or a recovery has replaced the group.
func (svc *Service) Host(ctx context.Context, mux *consensus.Mux) error {
	svc.mux = mux
	parts, ctx := errgroup.WithContext(ctx)
	var part *directoryMembership
	for first := true; ; first = false {
		viewed := svc.view.Changes()
		set := svc.view.SignerSet()
		if g := svc.replica.Load(); part != nil && (part.founding != set.Group || g != nil && g.left(set)) {
			svc.cfg.Logger.Info("leaving the directory's group", "signers", set.Number)
			part.end()
			part = nil
		}
		// A former signer may still be a member of the group.
		if part == nil &&
			(svc.view.IsSigner(svc.id) || first && supervisor.Exists(svc.sup.DirectoryDir(set.Group))) {
			mine, cancel := context.WithCancel(ctx)
			p := &directoryMembership{svc: svc, founding: set.Group, cancel: cancel,
				ended: make(chan struct{})}
			parts.Go(func() error {
				defer close(p.ended)
				return svc.sup.Supervise(mine, supervisor.DirectoryGroup(p.founding),
					func() (supervisor.Replica, error) { return svc.openDirectory(mine, set) }, nil)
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

// directoryMembership is a node's membership in one directory group, from joining to leaving.
type directoryMembership struct {
	svc      *Service
	founding uint32
	cancel   context.CancelFunc
	ended    chan struct{}
}

// end closes the replica.
func (p *directoryMembership) end() {
	p.cancel()
	<-p.ended
	if g := p.svc.replica.Load(); g != nil {
		g.Crash()
	}
}

// left reports whether the group has removed this former signer. Until then the others may need its vote.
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

// LeadsAlone reports whether this replica is the group's only voter and has applied all earlier entries.
func (g *Replica) LeadsAlone() bool {
	return g.current.Load() && slices.Equal(supervisor.Voters(g.group), []ident.NodeID{g.svc.id})
}

// Missed reports whether this replica leads alone, although its group has issued a verified directory with
// signers or nodes that it does not know. The only voter has every entry unless it was rolled back. A newer set that
// has signed nothing is no evidence, because the admin key can appoint one without the group.
func (g *Replica) Missed(signed *directory.Signed) bool {
	if !g.LeadsAlone() {
		return false
	}
	d, err := signed.Decode()
	if err != nil {
		return false
	}
	set := g.svc.cfg.ClusterFile.SetOf(signed.Sets, d.Version)
	if set == nil || set.Group != g.foundingSet {
		return false
	}
	missed := false
	g.fsm.with(func(s *dirstate.State) {
		missed = set.Number > s.Signers().Number || slices.ContainsFunc(d.Nodes, func(n directory.Node) bool {
			_, known := s.Node(n.ID)
			return !known
		})
	})
	return missed
}

// Admit checks whether a node may open a Raft connection to the directory's group. A peer that names an
// unknown group has a newer signer set, which Admit fetches before the peer retries. Outgoing signers are
// admitted until the new ones have signed, because one of them may have to add the new members.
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

// fetchDirectory adopts one node's directory if it is newer.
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

// directoryFounders returns the initial members of a directory group that may still need bootstrapping: all
// signers of the cluster file, or the one node that recovers the directory.
func (svc *Service) directoryFounders(set *directory.SignerSet) (out []consensus.Server) {
	_, signed := svc.view.Current()
	founded := svc.view.Version() >= max(1, uint64(set.Group)*directory.VersionsPerSet) && !signed.IsFormat1()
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

// fetchFromAll adopts the newest directory that any node has.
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
