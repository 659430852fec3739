package dirservice

import (
	"context"
	"crypto/hmac"
	"log/slog"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// signAgain is how long a member that lags waits until it sends the same signature again.
const signAgain = 2 * time.Second

// Replica is this node's part in the directory's Raft group. Only signers have one.
type Replica struct {
	svc         *Service
	foundingSet uint32 // the set of signers that founded the group
	fsm         *dirFSM
	group       *consensus.Group
	damage      chan error // holds what the replica met in its own files
}

// openDirectory starts this node's replica of the directory, and founds the group on a new cluster.
func (svc *Service) openDirectory(ctx context.Context, set *directory.SignerSet) (*Replica, error) {
	id := supervisor.DirectoryGroup(set.Group)
	k, err := svc.sup.PrepareOpen(id)
	if err != nil {
		return nil, err
	}
	g := &Replica{svc: svc, foundingSet: set.Group, fsm: newDirFSM(svc.cfg.ClusterFile), damage: make(chan error, 1)}
	self := svc.sup.ServerID(id)
	g.group, err = consensus.Open(consensus.Config{
		Group: id, Self: self, Dir: svc.sup.RaftDir(id), FSM: g.fsm, Mux: svc.mux, Validator: g,
		WALSegmentBytes: svc.cfg.WALSegmentBytes, Logger: svc.cfg.Logger, OnFatal: g.fail, Disk: svc.disk,
		CheckInterval: svc.cfg.CheckInterval,
		Wrote:         k.Wrote, OnWrite: func() error { return svc.sup.RecordWrite(id) },
		Required: svc.sup.RequiredAtOpen(ctx, k),
	})
	if err != nil {
		return nil, err
	}
	// A replica that lost its votes, or is new, waits until it is added.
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

func (g *Replica) Raft() *consensus.Group { return g.group }

func (g *Replica) CaughtUp() bool       { return true } // the node serves nobody from it
func (g *Replica) Failed() <-chan error { return g.damage }

// Crash stops the replica as a kill would.
func (g *Replica) Crash() {
	g.svc.replica.CompareAndSwap(g, nil)
	g.group.Crash()
}

// fail takes an error that the replica's log met. A failed write ends the node.
func (g *Replica) fail(err error) {
	if supervisor.IsFatal(err) {
		g.svc.cfg.OnFatal(err)
		return
	}
	select {
	case g.damage <- err:
	default: // it is being closed for an earlier one
	}
}

// Run signs what this member computes, publishes what enough members signed, and does the leader's duties.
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

// publish hands each version that has enough signatures to the node's view.
func (g *Replica) publish(ctx context.Context) {
	for ctx.Err() == nil {
		var signed *directory.Signed
		changed := g.fsm.with(func(s *dirstate.State) { signed = s.Signed() })
		if signed != nil {
			if err := g.svc.view.Adopt(signed); err != nil {
				g.svc.cfg.Logger.Error("directory is not kept", "err", err)
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// signLoop signs the current version as this member computed it. A signature that does not reach the leader
// is sent again for as long as the version is the current one.
func (g *Replica) signLoop(ctx context.Context) {
	var pause time.Duration
	for ctx.Err() == nil {
		var signer uint8
		var number uint64
		var body []byte
		var sign bool
		var refuse error
		changed := g.fsm.with(func(s *dirstate.State) {
			if signer, sign = s.Signers().Index(g.svc.id); !sign {
				return
			}
			if number, body, sign = s.Unsigned(signer); sign {
				refuse = g.checkProofs(s)
			}
		})
		switch {
		case !sign:
		case refuse != nil:
			g.svc.cfg.Logger.Error("directory is not signed", "version", number, "err", refuse)
		default:
			c := dirstate.SignCurrent(g.svc.cfg.Identity, signer, number, body)
			if _, err := g.svc.Submit(ctx, dirstate.Encode(c)); err != nil {
				level := slog.LevelDebug
				if fault.KindOf(err) != fault.Unavailable { // this member computed something else: see compare
					level = slog.LevelError
				}
				g.svc.cfg.Logger.Log(ctx, level, "signature is not delivered", "version", number, "err", err)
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

// checkProofs refuses a directory with a node that did not know the cluster secret: the leader alone must not
// be able to let one in.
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

// members are the signers under the incarnations that the directory has of them; one that never registered
// has its first.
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
