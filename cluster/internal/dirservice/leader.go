package dirservice

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// reissueEvery is how often the leader renews the directory. It also does so in each onion-key period.
const reissueEvery = time.Hour

// maxLostVersions bounds how many versions the leader issues to overtake those lost in a rollback.
const maxLostVersions = 100_000

// isLost reports whether a signed version that a node has seen is one that the group, at its current version,
// has lost in a rollback.
func isLost(seen, current uint64) bool { return seen > current && seen-current < maxLostVersions }

// lead bootstraps the cluster and renews the directory whenever this member leads.
func (g *Replica) lead(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for ctx.Err() == nil {
		changes := g.group.LeaderChanges()
		if g.group.IsLeader() {
			// New signers may have been appointed while a majority of the old ones was down.
			wg.Go(g.svc.fetchFromAll)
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
func (g *Replica) leadTerm(ctx context.Context, changes <-chan struct{}) {
	if err := g.group.Barrier(ctx); err != nil {
		return
	}
	founded := false
	g.fsm.with(func(s *dirstate.State) { _, founded = s.Founded() })
	if err := g.svc.clock.Wait(ctx, !founded && g.foundingSet == 0); err != nil {
		return
	}
	if !founded {
		if err := g.bootstrap(ctx); err != nil {
			g.svc.cfg.Logger.Warn("cannot bootstrap the cluster", "err", err)
			return
		}
	}
	g.current.Store(true)
	defer g.current.Store(false)
	for lost := uint64(0); ctx.Err() == nil; {
		var issued unixms.Time
		viewed := g.svc.view.Changes()
		seen := g.svc.view.Version() // read before the state, which is never older than the published version
		var version uint64
		var members []consensus.ServerID
		changed := g.fsm.with(func(s *dirstate.State) {
			issued, version, members = s.IssuedAt(),
				s.Version(), g.members(s)
		})
		if _, signed := g.svc.view.Current(); signed != nil && g.Missed(signed) {
			// The node is about to stop. Until then, the other signers must not be offered this history.
			select {
			case <-changes:
			case <-ctx.Done():
			}
			return
		}
		if !g.svc.view.IsSigner(g.svc.id) && g.transferToSigner(ctx, members) {
			return // the remaining signers remove this node
		}
		more, err := g.svc.sup.Reconfigure(ctx, ident.DirectoryGroup, g.group, members, nil)
		if err != nil {
			g.svc.cfg.Logger.Warn("cannot change the members of the directory", "err", err)
		}
		if err := g.group.CheckConsistency(ctx); err != nil {
			g.svc.cfg.Logger.Warn("cannot compare the replicas of the directory", "err", err)
		}
		diskChanges := g.svc.disk.Changes()
		if g.svc.disk.Room().Level == disk.Out { // another leader may have disk space for registrations
			if err := g.group.TransferLeadership(ctx); err == nil {
				return
			}
		}
		now := g.svc.now()
		due := issued.Time().Add(reissueEvery)
		next := time.Unix(int64(directory.Period(issued.Time())+1)*directory.PeriodSeconds, 0)
		if next.Before(due) {
			due = next
		}
		ahead := issued.Time().Sub(now) > maxSkew // issued while clocks were wrong: clients would reject it
		// After a rollback nodes have versions that the group has lost, and would ignore new ones up to
		// those.
		if isLost(seen, version) {
			lost = seen
		}
		if version > 0 && (ahead || version <= lost || !due.After(now)) {
			if _, err := g.propose(ctx, &dirstate.Reissue{Now: unixms.Of(now)}); err != nil {
				g.svc.cfg.Logger.Warn("cannot renew the directory", "err", err)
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
			if g.svc.sup.YieldIfClockWrong(ctx, g.group) {
				return
			}
		case <-changed:
		case <-viewed:
		case <-diskChanges:
		case <-changes:
			timer.Stop()
			return
		case <-ctx.Done():
		}
		timer.Stop()
	}
}

// transferToSigner transfers the leadership to one of the new signers, and reports whether it did. If none has a vote
// yet, this member keeps leading, because outgoing ones would only pass the leadership among themselves.
func (g *Replica) transferToSigner(ctx context.Context, signers []consensus.ServerID) bool {
	for _, s := range signers {
		if s.Node != g.svc.id && g.group.TransferLeadershipTo(ctx, s.Node) == nil {
			return true
		}
	}
	return false
}

// bootstrap proposes the group's initial state.
func (g *Replica) bootstrap(ctx context.Context) error {
	if _, signed := g.svc.view.Current(); g.foundingSet > 0 || signed.IsFormat1() {
		return g.recovery(ctx)
	}
	_, err := g.propose(ctx, g.BootstrapCommand(unixms.Of(g.svc.now())))
	return err
}

// BootstrapCommand returns the command with which this node would bootstrap the cluster.
func (g *Replica) BootstrapCommand(now unixms.Time) *dirstate.Found {
	return &dirstate.Found{
		Now: now, Expect: uint16(g.svc.cfg.BootstrapExpect), Swarms: uint16(g.svc.swarmCount()),
		Replication: uint8(g.svc.cfg.Replication), Params: g.svc.cfg.Params,
	}
}

// swarmCount returns the initial number of swarms: max(3, nodes), limited by what the nodes may host.
func (svc *Service) swarmCount() int {
	nodes := max(1, svc.cfg.BootstrapExpect)
	count := svc.cfg.Swarms
	if count == 0 {
		count = max(3, nodes)
	}
	return max(1, min(count, maxReplicasPerNode*nodes/min(svc.cfg.Replication, nodes)))
}

// frozenLimit is the timeout after which the directory thaws frozen slots. The last rows and the digests take
// longer for large slots, so it doubles with each attempt at the same ones, up to frozenMost.
const (
	frozenLimit = 3 * time.Second
	frozenMost  = time.Minute
)

// watchFrozen thaws frozen slots whose replicas do not agree in time. It runs on the leader.
func (g *Replica) watchFrozen(ctx context.Context) {
	var last directory.SlotMove // that was frozen
	var since time.Time
	var limit time.Duration
	for ctx.Err() == nil {
		var m *directory.SlotMove
		changed := g.fsm.with(func(s *dirstate.State) { m = s.Moving() })
		if m == nil || m.From != last.From || m.First != last.First {
			limit = 0
		}
		if m == nil || !m.Frozen {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		if m.Number != last.Number {
			last, since, limit = *m, time.Now(), retry.Double(limit, frozenLimit, frozenMost)
		}
		left := limit - time.Since(since)
		if left <= 0 && g.group.IsLeader() {
			g.svc.cfg.Logger.Warn("slot move timed out and will be retried", "first", m.First,
				"last", m.Last)
			if _, err := g.propose(ctx, &dirstate.Thaw{Number: m.Number}); err == nil {
				continue
			}
		}
		retry.Wait(ctx, changed, max(left, 50*time.Millisecond))
	}
}

// maxReplicasPerNode limits a node's Raft groups, because more groups mean smaller batches per fsync.
const maxReplicasPerNode = 64
