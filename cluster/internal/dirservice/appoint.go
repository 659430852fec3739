package dirservice

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// SignerChange describes a change of the directory's signers. See cluster.SignerChange.
type SignerChange struct {
	Add, Remove    []ident.NodeID
	Recover, Renew bool
}

// Signers returns the newest signer set. On a signer it also returns proposed sets that lack votes.
func (svc *Service) Signers() (now *directory.SignerSet, proposed []directory.SignerSet) {
	if g := svc.replica.Load(); g != nil {
		g.fsm.with(func(s *dirstate.State) { proposed = slices.Clone(s.Proposed()) })
	}
	return svc.view.SignerSet(), proposed
}

// NextSigners returns the signer set that results from a change. See cluster.Node.NextSigners.
func (svc *Service) NextSigners(c SignerChange) (*directory.SignerSet, error) {
	if c.Recover {
		svc.fetchFromAll()
	}
	keys, err := svc.keysAfter(c)
	if err != nil {
		return nil, err
	}
	now := svc.view.SignerSet()
	set := &directory.SignerSet{Number: (now.Number/directory.AdminSets + 1) * directory.AdminSets,
		Group: now.Group, Signers: keys, T: uint8(directory.Threshold(len(keys)))}
	if c.Recover {
		set.Group = set.Number
		if set.Signers[0] != directory.HexKey(svc.cfg.Identity.Public()) {
			return nil, fault.New(fault.Invalid, "recover directory", "this node must be one of the signers")
		}
	}
	return set, set.Check()
}

// keysAfter returns the keys of the signers after a change.
func (svc *Service) keysAfter(c SignerChange) (keys []directory.HexKey, err error) {
	const op = "change signers"
	d, _ := svc.view.Current()
	if d == nil || len(d.Swarms) == 0 {
		return nil, fault.New(fault.Unavailable, op, "there is no complete directory yet")
	}
	nodes := svc.view.SignerNodes()
	for _, id := range c.Remove {
		i := slices.Index(nodes, id)
		if i < 0 {
			return nil, fault.New(fault.NotFound, op, "node %s is not a signer", id.Short())
		}
		nodes = slices.Delete(nodes, i, i+1)
	}
	for _, id := range c.Add {
		if slices.Contains(nodes, id) {
			return nil, fault.New(fault.Exists, op, "node %s is already a signer", id.Short())
		}
		nodes = append(nodes, id)
	}
	if c.Recover {
		slices.SortStableFunc(nodes, func(a, b ident.NodeID) int {
			return boolInt(b == svc.id) - boolInt(a == svc.id)
		})
	} else if len(c.Add)+len(c.Remove) == 0 && !c.Renew {
		return nil, fault.New(fault.Invalid, op, "nothing changes")
	}
	for _, id := range nodes {
		e, ok := d.Node(id)
		if !ok || e.State == directory.Removed {
			return nil, fault.New(fault.NotFound, op, "node %s is not in the directory", id.Short())
		}
		keys = append(keys, e.Key)
	}
	return keys, nil
}

func boolInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// VoteSigners casts this signer's vote for a change. See cluster.Node.VoteSigners.
func (svc *Service) VoteSigners(ctx context.Context, c SignerChange) (*directory.SignerSet, error) {
	g := svc.replica.Load()
	signer, listed := svc.view.SignerSet().Index(svc.id)
	if g == nil || !listed {
		return nil, fault.New(fault.Denied, "change signers", "this node is not a signer and has no vote")
	}
	keys, err := svc.keysAfter(c)
	if err != nil {
		return nil, err
	}
	var set *directory.SignerSet
	g.fsm.with(func(s *dirstate.State) { set, err = g.vote(s, signer, keys) })
	if err != nil {
		return nil, err
	}
	if err := svc.AppointSigners(ctx, set); err != nil {
		return nil, err
	}
	_, proposed := svc.Signers()
	for i := range proposed {
		if proposed[i].Same(set) {
			return &proposed[i], nil
		}
	}
	return set, nil
}

// vote returns a set of signers with this node's vote.
func (g *Replica) vote(s *dirstate.State, signer uint8, keys []directory.HexKey) (*directory.SignerSet,
	error) {
	set, err := s.Successor(signer, keys)
	if err != nil {
		return nil, err
	}
	set.Votes = []directory.Signature{set.Vote(g.svc.cfg.ClusterFile.ID, signer, g.svc.cfg.Identity)}
	return &set, nil
}

// replaceLostSigners votes to replace signers that are dead or drained. Each signer decides independently.
func (g *Replica) replaceLostSigners(ctx context.Context) {
	for ctx.Err() == nil {
		var set *directory.SignerSet
		var err error
		var current []ident.NodeID // of the state: the node's view may still have the previous signers
		changed := g.fsm.with(func(s *dirstate.State) {
			current = s.Signers().Nodes()
			signer, listed := s.Signers().Index(g.svc.id)
			if successors := s.WantedSigners(); listed && successors != nil &&
				!s.HasVoted(signer, successors) {
				set, err = g.vote(s, signer, successors)
			}
		})
		if set != nil && !g.reachesAll(ctx, dirstate.Without(set.Nodes(), current)) {
			retry.Wait(ctx, changed, ProbeInterval)
			continue
		}
		if set != nil {
			if err = g.svc.AppointSigners(ctx, set); err == nil {
				retry.Wait(ctx, changed, signAgain) // until this member has applied it
				continue
			}
		}
		if err != nil {
			g.svc.cfg.Logger.Warn("cannot replace signers of the directory", "err", err)
			retry.Wait(ctx, changed, signAgain)
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// reachesAll reports whether all nodes answer. New signers must: the directory takes a minute to count a node as down,
// and forgets that in a recovery, and signers that cannot sign would stop it.
func (g *Replica) reachesAll(ctx context.Context, nodes []ident.NodeID) bool {
	return !slices.ContainsFunc(nodes, func(id ident.NodeID) bool { return !g.svc.peers.Reachable(ctx, id) })
}

// AppointSigners submits a signer set with its votes. See cluster.Node.AppointSigners.
func (svc *Service) AppointSigners(ctx context.Context, set *directory.SignerSet) error {
	if set.Group == svc.view.SignerSet().Group {
		_, err := svc.Submit(ctx, dirstate.Encode(&dirstate.Appoint{Set: *set}))
		return err
	}
	_, signed := svc.view.Current()
	if signed == nil {
		return fault.New(fault.Unavailable, "recover directory", "this node has no directory")
	}
	if err := svc.view.Admins().Follows(set, svc.view.SignerSet()); err != nil {
		return err
	}
	next := *signed
	next.Sets = append(slices.Clone(signed.Sets), *set)
	return svc.view.Adopt(&next)
}

// recovery proposes the initial state of a recovered directory group.
func (g *Replica) recovery(ctx context.Context) error {
	g.svc.fetchLostRoster(ctx)
	_, signed := g.svc.view.Current()
	parts, err := dirstate.Recovery(unixms.Of(g.svc.now()), signed, g.svc.Roster(),
		func(key [32]byte) [32]byte {
			return Proof(g.svc.cfg.Secret, g.svc.cfg.ClusterFile.ID, key)
		})
	if err != nil {
		return err
	}
	for _, c := range parts {
		if _, err := g.propose(ctx, c); err != nil {
			return err
		}
	}
	return nil
}
