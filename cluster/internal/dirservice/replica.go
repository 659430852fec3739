package dirservice

import (
	"context"
	"crypto/hmac"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// signAgain is how long a lagging member waits before it resends a signature.
const signAgain = 2 * time.Second

// Replica is this node's replica of the directory's Raft group. Only signers have one.
type Replica struct {
	svc         *Service
	foundingSet uint32 // the signer set that created the group
	fsm         *dirFSM
	group       *consensus.Group
	damage      chan error  // receives errors from the replica's own files
	current     atomic.Bool // it leads, and has applied everything from before its term
}

// openDirectory opens this node's replica of the directory. In a new cluster it bootstraps the group.
func (svc *Service) openDirectory(ctx context.Context, set *directory.SignerSet) (*Replica, error) {
	id := supervisor.DirectoryGroup(set.Group)
	// The group of a recovery is new, even if this node has lost its records of the others.
	if k, had := svc.sup.Meta().Get(id); !had && set.Group > 0 && len(svc.directoryFounders(set)) > 0 {
		if err := svc.sup.Meta().Put(k); err != nil {
			return nil, err
		}
	}
	k, err := svc.sup.PrepareOpen(id)
	if err != nil {
		return nil, err
	}
	g := &Replica{svc: svc, foundingSet: set.Group, fsm: newDirFSM(svc.cfg.ClusterFile, unixms.Of(svc.now()), svc.cfg.OnOrder),
		damage: make(chan error, 1)}
	self := svc.sup.ServerID(id)
	g.group, err = consensus.Open(consensus.Config{
		Group: id, Self: self, Dir: svc.sup.RaftDir(id), FSM: g.fsm, Mux: svc.mux, Validator: g,
		WALSegmentBytes: svc.cfg.WALSegmentBytes, Logger: svc.cfg.Logger, OnFatal: g.fail, Disk: svc.disk,
		CheckInterval: svc.cfg.CheckInterval, Elections: svc.cfg.Elections,
		Wrote: k.Wrote, OnWrite: func() error { return svc.sup.RecordWrite(id) },
		LastCopy: svc.sup.IsLastCopy(id),
		Required: svc.sup.RequiredAtOpen(ctx, k),
	})
	if err != nil {
		return nil, err
	}
	// A replica that is new or has lost its votes waits until the leader adds it.
	if servers := svc.directoryFounders(set); self.Incarnation == 0 && len(servers) > 0 {
		if err := g.group.Bootstrap(servers); err != nil {
			g.group.Crash()
			return nil, err
		}
	}
	svc.mu.Lock()
	running := !svc.closed
	if running {
		svc.replica.Store(g)
	}
	svc.mu.Unlock()
	if !running {
		g.group.Crash()
		return nil, supervisor.ErrStopping("open directory")
	}
	return g, nil
}

// Raft implements supervisor.Replica.
func (g *Replica) Raft() *consensus.Group { return g.group }

// CaughtUp implements supervisor.Replica. It is always true, because the node serves no requests from this
// replica.
func (g *Replica) CaughtUp() bool { return true }

// Failed implements supervisor.Replica.
func (g *Replica) Failed() <-chan error { return g.damage }

// Crash stops the replica as a kill would.
func (g *Replica) Crash() {
	g.svc.replica.CompareAndSwap(g, nil)
	g.group.Crash()
}

// fail handles an error from the replica's log. A failed write stops the node.
func (g *Replica) fail(err error) {
	if supervisor.IsFatal(err) {
		g.svc.cfg.OnFatal(err)
		return
	}
	select {
	case g.damage <- err:
	default: // an earlier error is already closing it
	}
}

// Run signs the versions that this member computes, publishes those with enough signatures, and performs the
// leader's duties.
func (g *Replica) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { g.publish(ctx) })
	wg.Go(func() { g.signLoop(ctx) })
	wg.Go(func() { g.lead(ctx) })
	wg.Go(func() { g.watchNodes(ctx) })
	wg.Go(func() { g.replaceLostSigners(ctx) })
	wg.Go(func() { g.watchFrozen(ctx) })
	wg.Wait()
}

// publish passes each version that has enough signatures, and each roster, to the node's view.
func (g *Replica) publish(ctx context.Context) {
	for ctx.Err() == nil {
		var signed *directory.Signed
		changed := g.fsm.with(func(s *dirstate.State) {
			signed = s.Signed()
			g.svc.adoptRoster(s.Roster())
		})
		if signed != nil {
			if err := g.svc.view.Adopt(signed); err != nil {
				g.svc.cfg.Logger.Error("cannot store the directory", "err", err)
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// signLoop signs the current version as this member computed it. It resends the signature until the leader
// has it or the version changes.
func (g *Replica) signLoop(ctx context.Context) {
	var pause time.Duration
	for ctx.Err() == nil {
		var signer uint8
		var number uint64
		var body []byte
		var sign bool
		var refuse error
		var signers, removed []ident.NodeID
		changed := g.fsm.with(func(s *dirstate.State) {
			if signer, sign = s.Signers().Index(g.svc.id); !sign {
				return
			}
			if number, body, sign = s.Unsigned(signer); sign {
				refuse = g.checkProofs(s)
				signers, removed = s.Signers().Nodes(), s.Removed()
			}
		})
		switch {
		case !sign:
		case refuse != nil:
			g.svc.cfg.Logger.Error("cannot sign the directory", "version", number, "err", refuse)
		case needsRemoved(supervisor.Voters(g.group), signers, removed):
			retry.Wait(ctx, changed, supervisor.ReconfigureDelay)
			continue
		default:
			c := dirstate.SignCurrent(g.svc.cfg.Identity, signer, number, body)
			if _, err := g.svc.Submit(ctx, dirstate.Encode(c)); err != nil {
				level := slog.LevelDebug
				// This member's state differs; the supervisor will detect that.
				if fault.KindOf(err) != fault.Unavailable {
					level = slog.LevelError
				}
				g.svc.cfg.Logger.Log(ctx, level, "cannot deliver the signature", "version", number, "err",
					err)
				pause = retry.Double(pause, 20*time.Millisecond, 2*time.Second)
				retry.Wait(ctx, changed, pause)
				continue
			}
			pause = 0
			retry.Wait(ctx, changed, signAgain) // until this member has applied it
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// needsRemoved reports whether the group may need removed nodes for a majority. They stop once their removal is
// signed, so that must wait until the group has let them go. Other outgoing voters do not count, because the leader
// may drop them first.
func needsRemoved(voters, signers, removed []ident.NodeID) bool {
	staying := len(voters) - len(dirstate.Without(voters, signers))
	stopping := len(voters) - len(dirstate.Without(voters, removed))
	return stopping > 0 && stopping >= staying
}

// checkProofs rejects a directory that lists a node without proof of the cluster secret, so that the leader
// alone cannot admit one.
func (g *Replica) checkProofs(s *dirstate.State) (err error) {
	s.Proofs(func(key, proof [32]byte) bool {
		want := Proof(g.svc.cfg.Secret, g.svc.cfg.ClusterFile.ID, key)
		if !hmac.Equal(want[:], proof[:]) {
			err = fault.New(fault.Denied, "check node "+ident.NodeIDOf(key[:]).Short(),
				"does not know the cluster secret")
		}
		return err == nil
	})
	return err
}

// hasOtherSecret reports whether this node has registered with another cluster secret than it has now.
func (g *Replica) hasOtherSecret() (other bool) {
	own := g.svc.cfg.Identity.Public()
	g.fsm.with(func(s *dirstate.State) {
		s.Proofs(func(key, proof [32]byte) bool {
			other = key == own && proof != Proof(g.svc.cfg.Secret, g.svc.cfg.ClusterFile.ID, key)
			return key != own
		})
	})
	return other
}

// members returns the signers under their incarnations in the directory. An unregistered signer has its
// first.
func (g *Replica) members(s *dirstate.State) (out []consensus.ServerID) {
	set := s.Signers()
	if newest := g.svc.view.SignerSet(); newest.Number > set.Number {
		set = newest
	}
	for _, node := range set.Nodes() {
		id := consensus.ServerID{Node: node}
		if e, ok := s.Node(id.Node); ok {
			id.Incarnation = e.ReplicaIncarnation(supervisor.DirectoryGroup(g.foundingSet))
		}
		out = append(out, id)
	}
	return out
}

// propose replicates a command; this member must lead.
func (g *Replica) propose(ctx context.Context, c dirstate.Command) (uint64, error) {
	out, err := g.group.Propose(ctx, dirstate.Encode(c))
	if err != nil {
		return 0, err
	}
	res, ok := out.(dirstate.Result)
	switch {
	case !ok:
		return 0, fault.New(fault.Internal, "propose directory command", "result is a %T", out)
	case res.Err != nil:
		return 0, res.Err
	}
	return res.Version, nil
}
