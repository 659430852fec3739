package cluster

import (
	"context"
	"crypto/hmac"
	"log/slog"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// reissueEvery is how often the leader renews the directory's validity; it also does at each onion-key
// period.
const reissueEvery = time.Hour

// maxLostVersions bounds how many versions the leader issues to overtake those lost in a rollback.
const maxLostVersions = 100_000

// signAgain is how long a member that lags waits until it sends the same signature again.
const signAgain = 2 * time.Second

// dirGroup is this node's part in the directory's Raft group. Only signers have one.
type dirGroup struct {
	n           *Node
	foundingSet uint32 // the set of signers that founded the group
	fsm         *dirFSM
	group       *consensus.Group
	damage      chan error // holds what the replica met in its own files
}

// openDirectory starts this node's replica of the directory, and founds the group on a new cluster.
func (n *Node) openDirectory(ctx context.Context, set *directory.SignerSet) (*dirGroup, error) {
	id := supervisor.DirectoryGroup(set.Group)
	k, err := n.sup.PrepareOpen(id)
	if err != nil {
		return nil, err
	}
	g := &dirGroup{n: n, foundingSet: set.Group, fsm: newDirFSM(n.cfg.ClusterFile), damage: make(chan error, 1)}
	self := n.sup.ServerID(id)
	g.group, err = consensus.Open(consensus.Config{
		Group: id, Self: self, Dir: n.sup.RaftDir(id), FSM: g.fsm, Mux: n.mux, Validator: g,
		WALSegmentBytes: n.cfg.WALSegmentBytes, Logger: n.cfg.Logger, OnFatal: g.fail, Disk: n.disk,
		CheckInterval: n.cfg.tallyAge,
		Wrote:         k.Wrote, OnWrite: func() error { return n.sup.RecordWrite(id) },
		Required: n.sup.RequiredAtOpen(ctx, k),
	})
	if err != nil {
		return nil, err
	}
	// A replica that lost its votes, or is new, waits until it is added.
	if servers := n.directoryFounders(set); self.Incarnation == 0 && len(servers) > 0 {
		if err := g.group.Bootstrap(servers); err != nil {
			g.group.Crash()
			return nil, err
		}
	}
	n.mu.Lock()
	running := n.running != nil
	if running {
		n.dirGroup.Store(g)
	}
	n.mu.Unlock()
	if !running {
		g.group.Crash()
		return nil, supervisor.ErrStopping("open directory")
	}
	return g, nil
}

func (g *dirGroup) Raft() *consensus.Group { return g.group }

func (g *dirGroup) CaughtUp() bool       { return true } // the node serves nobody from it
func (g *dirGroup) Failed() <-chan error { return g.damage }

// Crash stops the replica as a kill would.
func (g *dirGroup) Crash() {
	g.n.dirGroup.CompareAndSwap(g, nil)
	g.group.Crash()
}

// fail takes an error that the replica's log met. A failed write ends the node.
func (g *dirGroup) fail(err error) {
	if supervisor.IsFatal(err) {
		g.n.fail(err)
		return
	}
	select {
	case g.damage <- err:
	default: // it is being closed for an earlier one
	}
}

// Run signs what this member computes, publishes what enough members signed, and does the leader's duties.
func (g *dirGroup) Run(ctx context.Context) {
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
func (g *dirGroup) publish(ctx context.Context) {
	for ctx.Err() == nil {
		var signed *directory.Signed
		changed := g.fsm.with(func(s *dirstate.State) { signed = s.Signed() })
		if signed != nil {
			if err := g.n.view.Adopt(signed); err != nil {
				g.n.cfg.Logger.Error("directory is not kept", "err", err)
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
func (g *dirGroup) signLoop(ctx context.Context) {
	var pause time.Duration
	for ctx.Err() == nil {
		var signer uint8
		var number uint64
		var body []byte
		var sign bool
		var refuse error
		changed := g.fsm.with(func(s *dirstate.State) {
			if signer, sign = s.Signers().Index(g.n.id); !sign {
				return
			}
			if number, body, sign = s.Unsigned(signer); sign {
				refuse = g.checkProofs(s)
			}
		})
		switch {
		case !sign:
		case refuse != nil:
			g.n.cfg.Logger.Error("directory is not signed", "version", number, "err", refuse)
		default:
			c := dirstate.SignCurrent(g.n.cfg.Identity, signer, number, body)
			if _, err := g.n.submit(ctx, dirstate.Encode(c)); err != nil {
				level := slog.LevelDebug
				if fault.KindOf(err) != fault.Unavailable { // this member computed something else: see compare
					level = slog.LevelError
				}
				g.n.cfg.Logger.Log(ctx, level, "signature is not delivered", "version", number, "err", err)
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
func (g *dirGroup) checkProofs(s *dirstate.State) (err error) {
	s.Proofs(func(key, proof [32]byte) bool {
		want := proofOf(g.n.cfg.Secret, g.n.cfg.ClusterFile.ID, key)
		if !hmac.Equal(want[:], proof[:]) {
			err = fault.New(fault.Denied, "check node "+ident.NodeIDOf(key[:]).Short(),
				"does not know the cluster secret")
		}
		return err == nil
	})
	return err
}

// lead founds the cluster and renews the directory while this member leads.
func (g *dirGroup) lead(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for ctx.Err() == nil {
		changes := g.group.LeaderChanges()
		if g.group.IsLeader() {
			// Others may have been appointed while a majority of the old signers was away.
			wg.Go(g.n.fetchFromAll)
			g.leadTerm(ctx, changes)
		}
		select {
		case <-changes:
		case <-supervisor.StillLeads(g.group):
		case <-ctx.Done():
		}
	}
}

// leadTerm runs until leadership changes.
func (g *dirGroup) leadTerm(ctx context.Context, changes <-chan struct{}) {
	if err := g.group.Barrier(ctx); err != nil {
		return
	}
	founded := false
	g.fsm.with(func(s *dirstate.State) { _, founded = s.Founded() })
	if err := g.n.clock.Wait(ctx, !founded && g.foundingSet == 0); err != nil {
		return
	}
	if !founded {
		if err := g.bootstrap(ctx); err != nil {
			g.n.cfg.Logger.Warn("cluster is not founded", "err", err)
			return
		}
	}
	for lost := uint64(0); ctx.Err() == nil; {
		var issued unixms.Time
		seen := g.n.view.Version() // before the state, which is never behind what it has published
		var version uint64
		var members []consensus.ServerID
		changed := g.fsm.with(func(s *dirstate.State) {
			issued, version, members = s.IssuedAt(),
				s.Version(), g.members(s)
		})
		if !g.n.view.IsSigner(g.n.id) && len(members) > 0 && g.group.TransferLeadership(ctx) == nil {
			return // those who stay take this node out
		}
		more, err := g.n.sup.Reconfigure(ctx, ident.DirectoryGroup, g.group, members)
		if err != nil {
			g.n.cfg.Logger.Warn("members of the directory are not changed", "err", err)
		}
		if err := g.group.CheckConsistency(ctx); err != nil {
			g.n.cfg.Logger.Warn("replicas of the directory are not compared", "err", err)
		}
		diskChanges := g.n.disk.Changes()
		if g.n.disk.Room().Level == disk.Out { // another may have room for what nodes register
			if err := g.group.TransferLeadership(ctx); err == nil {
				return
			}
		}
		now := g.n.now()
		due := issued.Time().Add(reissueEvery)
		next := time.Unix(int64(directory.Period(issued.Time())+1)*directory.PeriodSeconds, 0)
		if next.Before(due) {
			due = next
		}
		ahead := issued.Time().Sub(now) > maxSkew // from when clocks were wrong: clients would refuse it
		// After a rollback nodes have versions that the group has lost, and would ignore new ones up to those.
		if seen > version && seen-version < maxLostVersions {
			lost = seen
		}
		if version > 0 && (ahead || version <= lost || !due.After(now)) {
			if _, err := g.propose(ctx, &dirstate.Reissue{Now: unixms.Of(now)}); err != nil {
				g.n.cfg.Logger.Warn("directory is not renewed", "err", err)
				return
			}
			continue
		}
		pause := min(due.Sub(now), clock.MinInterval)
		if more {
			pause = supervisor.ReconfigureDelay
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
			if g.n.sup.YieldIfClockWrong(ctx, g.group) {
				return
			}
		case <-changed:
		case <-diskChanges:
		case <-changes:
			timer.Stop()
			return
		case <-ctx.Done():
		}
		timer.Stop()
	}
}

// bootstrap makes the first state of the group.
func (g *dirGroup) bootstrap(ctx context.Context) error {
	if _, signed := g.n.view.Current(); g.foundingSet > 0 || signed.Legacy() {
		return g.recovery(ctx)
	}
	_, err := g.propose(ctx, g.bootstrapCommand(unixms.Of(g.n.now())))
	return err
}

// bootstrapCommand is how this node would found the cluster.
func (g *dirGroup) bootstrapCommand(now unixms.Time) *dirstate.Found {
	return &dirstate.Found{
		Now: now, Expect: uint16(g.n.cfg.BootstrapExpect), Swarms: uint16(g.n.swarmCount()),
		Replication: uint8(g.n.cfg.Replication), Params: g.n.cfg.Params,
	}
}

// members are the signers under the incarnations that the directory has of them; one that never registered
// has its first.
func (g *dirGroup) members(s *dirstate.State) (out []consensus.ServerID) {
	set := s.Signers()
	if newest := g.n.view.SignerSet(); newest.Number > set.Number {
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
func (g *dirGroup) propose(ctx context.Context, c dirstate.Command) (uint64, error) {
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

// swarmCount is how many swarms this node would make: max(3, nodes), within what the nodes may host.
func (n *Node) swarmCount() int {
	nodes := max(1, n.cfg.BootstrapExpect)
	count := n.cfg.Swarms
	if count == 0 {
		count = max(3, nodes)
	}
	return max(1, min(count, maxReplicasPerNode*nodes/min(n.cfg.Replication, nodes)))
}

// frozenLimit is how long slots may stay frozen before the directory thaws them.
const frozenLimit = 3 * time.Second

// watchFrozen takes back that slots are frozen when the replicas do not agree in time, while this member
// leads.
func (g *dirGroup) watchFrozen(ctx context.Context) {
	number, since := uint64(0), time.Time{}
	for ctx.Err() == nil {
		var m *directory.SlotMove
		changed := g.fsm.with(func(s *dirstate.State) { m = s.Moving() })
		if m == nil || !m.Frozen {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		if m.Number != number {
			number, since = m.Number, time.Now()
		}
		left := frozenLimit - time.Since(since)
		if left <= 0 && g.group.IsLeader() {
			g.n.cfg.Logger.Warn("slots do not move in time, and are tried again later", "first", m.First,
				"last", m.Last)
			if _, err := g.propose(ctx, &dirstate.Thaw{Number: number}); err == nil {
				continue
			}
		}
		retry.Wait(ctx, changed, max(left, 50*time.Millisecond))
	}
}
