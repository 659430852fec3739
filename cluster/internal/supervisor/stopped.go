package supervisor

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// A replica that cannot be opened gives up its files only if other replicas can rebuild it. Otherwise it is stopped: it
// leaves them as they are, and waits until the operator has put missing ones back or accepts the loss (retry.go).

// staleLeadership is longer than a leader goes on after it has lost its majority.
const staleLeadership = 10 * time.Second

// stop describes a stopped replica.
type stop struct {
	why    error
	since  time.Time
	accept chan chan error // receives the operator's decision, with a channel for its outcome
}

// YieldError stops a replica whose log no operator can put back. Another that has its committed entries may restart the
// group without it.
type YieldError struct {
	Committed uint64
	Damage    error
}

func (e *YieldError) Error() string { return e.Damage.Error() }
func (e *YieldError) Unwrap() error { return e.Damage }

// replicasOf returns the nodes that should have a vote in a group.
func (sv *Supervisor) replicasOf(group ident.SwarmID) []ident.NodeID {
	if IsDirectory(group) {
		return sv.cfg.View.SignerNodes()
	}
	if d, _ := sv.cfg.View.Current(); d != nil {
		if w, ok := d.Swarm(group); ok {
			return w.Replicas
		}
	}
	return nil
}

// IsLastCopy reports whether the directory gives a group no other replica than this node's.
func (sv *Supervisor) IsLastCopy(group ident.SwarmID) bool {
	return slices.Equal(sv.replicasOf(group), []ident.NodeID{sv.cfg.Self})
}

// othersCanRebuild reports whether a group can go on without this node's replica. While all others are incomplete, it may
// have the only copy of a record.
func (sv *Supervisor) othersCanRebuild(group ident.SwarmID) bool {
	if sv.IsLastCopy(group) {
		return false
	}
	replicas := sv.replicasOf(group)
	if k, _ := sv.meta.Get(group); k.Rebuilding() || !slices.Contains(replicas, sv.cfg.Self) {
		return true
	}
	s, stopped := sv.stopOf(group)
	voting, anyIntact := 0, false
	for _, g := range sv.cfg.Peers.GroupStatuses(statusGroup(group), replicas, sv.cfg.Self, wire.Peer.BriefStatus) {
		if g.Leads && g.Intact() && stopped && time.Since(s.since) > staleLeadership { // the group has restarted from that copy
			return true
		}
		if g.Last > 0 {
			voting++
		}
		anyIntact = anyIntact || g.Intact()
	}
	return anyIntact && voting > len(replicas)/2
}

func (sv *Supervisor) stopOf(group ident.SwarmID) (stop, bool) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	s, ok := sv.stops[group]
	return s, ok
}

// setStopped records why a replica is stopped, or with nil that it is not. It returns the channel of stop.accept.
func (sv *Supervisor) setStopped(group ident.SwarmID, why error) <-chan chan error {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	if why == nil {
		delete(sv.stops, group)
		return nil
	}
	s, was := sv.stops[group]
	if !was {
		s = stop{since: time.Now(), accept: make(chan chan error)}
	}
	if !was || s.why.Error() != why.Error() {
		sv.cfg.Logger.Error("replica is stopped", "swarm", group, "err", why, "remedy", sv.remedy(group, why))
		defer sv.cfg.Changed.Fire()
	}
	s.why = why
	sv.stops[group] = s
	return s.accept
}

// Stopped returns why the node's replica of a group cannot be opened, or nil.
func (sv *Supervisor) Stopped(group ident.SwarmID) error {
	s, _ := sv.stopOf(group)
	return s.why
}

// StoppedSwarms returns the status of the swarms' replicas that damage has stopped. Others count them as empty.
func (sv *Supervisor) StoppedSwarms() (out []wire.GroupStatus) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	for group, s := range sv.stops {
		if !IsDirectory(group) && isDamage(s.why) {
			g := wire.GroupStatus{Group: group, Stopped: true, Snapshot: new(wire.SnapshotStatus)}
			if yield, ok := errors.AsType[*YieldError](s.why); ok {
				g.YieldsAt = yield.Committed
			}
			out = append(out, g)
		}
	}
	return out
}

// isDamage reports whether a replica's files are damaged, missing or unreadable.
func isDamage(err error) bool { return errors.Is(err, fault.Corrupt) || errors.Is(err, syscall.EIO) }

// remedy returns the steps with which the operator starts a stopped replica again.
func (sv *Supervisor) remedy(group ident.SwarmID, why error) string {
	const putBack = "it starts by itself once its files are back and readable; if they are lost, "
	switch {
	case !isDamage(why):
		return "it starts by itself once the cause is gone"
	case IsDirectory(group):
		return putBack + "start the other signers, or without a majority of them run `swarmd recover-directory`"
	case sv.IsLastCopy(group):
		return putBack + "accept the loss with `swarmd swarm accept " + group.String() + " --yes`"
	}
	return putBack + "start the other replicas, or run `swarmd swarm accept " + group.String() +
		" --yes` on the node with the best copy"
}

// AcceptStopped restarts a swarm from its stopped replica, and waits for the outcome. Errors: Unavailable (it is not
// stopped), ctx's, and those of the function that Supervise was given.
func (sv *Supervisor) AcceptStopped(ctx context.Context, group ident.SwarmID) error {
	outcome := make(chan error, 1)
	for sent := false; !sent; {
		s, stopped := sv.stopOf(group)
		if !stopped {
			return fault.New(fault.Unavailable, "accept copy of swarm "+group.String(), "its replica has started again")
		}
		select {
		case s.accept <- outcome:
			sent = true
		case <-time.After(time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
