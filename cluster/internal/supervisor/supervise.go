package supervisor

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

// Each replica opens, fails and is rebuilt independently of the node's others. A replica whose data is
// missing or damaged gives up its name and its vote: the node sets the remains aside, announces the next
// incarnation in the directory, and opens an empty replica. The leader adds that as a learner, promotes it,
// and removes the old name (reconfigure.go). If the others have no majority, it stops instead (stopped.go).

const (
	// Bounds of the delay between two attempts to open a replica.
	minOpenPause = 50 * time.Millisecond
	maxOpenPause = 10 * time.Second
	// voteCheckInterval is how often a learner checks whether it was promoted.
	voteCheckInterval = time.Second
	// asideTime is the layout of the time in the name of a directory that was set aside.
	asideTime = "20060102-150405.000"
)

// Replica is an open replica of any Raft group.
type Replica interface {
	Raft() *consensus.Group
	// Run performs the replica's duties until ctx ends.
	Run(ctx context.Context)
	// CaughtUp reports whether the replica has applied everything that was committed when it opened.
	CaughtUp() bool
	// Failed receives an error that the replica met in its own files.
	Failed() <-chan error
	Crash()
}

// Supervise keeps the node's replica of a group open until ctx ends. It fails only if the node must stop. forceNew
// restarts the group from the closed replica; it may give up unreadable data if the operator has accepted that.
func (sv *Supervisor) Supervise(ctx context.Context, group ident.SwarmID, open func() (Replica, error),
	forceNew func(accepted bool) error) error {
	defer sv.setStopped(group, nil)
	attempts := attempts{sv: sv, group: group}
	for pause := minOpenPause; ctx.Err() == nil; pause = retry.Double(pause, minOpenPause, maxOpenPause) {
		began := time.Now()
		r, err := attempts.open(open)
		opening, opened := time.Since(began), err == nil
		if opened {
			sv.setStopped(group, nil)
			if err = sv.runReplica(ctx, group, r); err == nil {
				return nil
			}
			if time.Since(began) > time.Minute {
				pause = minOpenPause
			}
		}
		switch {
		case errors.Is(err, fault.ErrNewer):
			return err
		case ctx.Err() != nil && !opened, errors.Is(err, consensus.ErrWithdrawn):
			err = nil
		case errors.Is(err, ErrAccepted), errors.Is(err, ErrBestCopy):
			err = forceNew(errors.Is(err, ErrAccepted))
		case errors.Is(err, ErrDiverged), errors.Is(err, ErrForked), errors.Is(err, errReplaced):
			err = sv.rebuild(group, err)
		case opened: // damage on disk is found again when the replica reopens
			sv.cfg.Logger.Error("replica has failed", "swarm", group, "err", err)
			sv.SetDegraded(group, "its replica here has failed and is opened again: "+err.Error())
			err = nil
		case isDamage(err) && sv.othersCanRebuild(group):
			err = sv.rebuild(group, err)
		}
		wait := pause
		if err != nil {
			wait = max(pause, opening) // an attempt may read the whole disk
		}
		select {
		case outcome := <-sv.setStopped(group, err):
			err := forceNew(true)
			if err == nil {
				sv.setStopped(group, nil)
			}
			outcome <- err
			attempts.reset()
			pause = 0
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	return nil
}

// runReplica runs an open replica until ctx ends or the replica meets damage, which it returns.
func (sv *Supervisor) runReplica(ctx context.Context, group ident.SwarmID, r Replica) error {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { r.Run(ctx) })
	diverged := make(chan error, 3)
	for _, watch := range []func(context.Context, ident.SwarmID, *consensus.Group) error{
		sv.compare, sv.watchHistory, sv.watchName,
	} {
		running.Go(func() {
			if err := watch(ctx, group, r.Raft()); err != nil {
				diverged <- err
			}
		})
	}
	look := time.NewTicker(voteCheckInterval)
	defer look.Stop()
	for whole := false; ; {
		if !whole && sv.recordVote(group, r.Raft()) && r.CaughtUp() {
			whole = true
			look.Stop()
			if sv.clearDegraded(group) {
				sv.cfg.Changed.Fire()
				sv.cfg.Logger.Info("replica has recovered", "swarm", group)
			}
		}
		diskChanges := sv.cfg.Disk.Changes()
		if whole && sv.cfg.Disk.Hung() == nil {
			sv.pruneDamagedCopies(group)
		}
		select {
		case <-look.C:
		case <-diskChanges:
		case err := <-r.Failed():
			r.Crash()
			return err
		case err := <-diverged:
			r.Crash()
			return err
		case <-ctx.Done():
			return nil
		}
	}
}

// recordVote reports whether the node's replica is a voter, and records that it has been one.
func (sv *Supervisor) recordVote(group ident.SwarmID, g *consensus.Group) bool {
	servers, _, err := g.Servers()
	self := consensus.Server{ID: sv.ServerID(group)}
	if err != nil || !slices.Contains(servers, self) {
		return false
	}
	k, _ := sv.meta.Get(group)
	k.Voter = true
	return sv.meta.Put(k) == nil
}

// ServerID returns the current Raft name of the node's replica of a group.
func (sv *Supervisor) ServerID(group ident.SwarmID) consensus.ServerID {
	k, _ := sv.meta.Get(group)
	e := directory.Node{Incarnation: sv.cfg.Incarnation,
		Rebuilt: []directory.Rebuilt{{Group: group, Times: k.Times}}}
	return consensus.ServerID{Node: sv.cfg.Self, Incarnation: e.ReplicaIncarnation(group)}
}

// PrepareOpen returns the record of a replica that is about to open. If the record may have been lost, the
// replica takes the name in the directory, or the next one if its data is gone too.
func (sv *Supervisor) PrepareOpen(group ident.SwarmID) (Record, error) {
	k, ok := sv.meta.Get(group)
	log := filepath.Join(sv.RaftDir(group), "log")
	there := Exists(log)
	switch {
	case !there && (k.Wrote || !ok && sv.meta.Lost() && !sv.othersCanRebuild(group)):
		return k, fault.New(fault.Corrupt, "open replica", "its log is missing: %s", log)
	case k.Rebuilding() && !sv.joins(group) && !sv.IsDegraded(group):
		sv.SetDegraded(group, "its replica here was damaged and is rebuilt from the others")
	}
	if ok || !sv.meta.Lost() {
		return k, nil
	}
	k.Times = sv.LastTimes(group)
	k.Wrote = there
	if !there {
		k.Times++
		sv.SetDegraded(group, "its replica here was missing and is rebuilt from the others")
	}
	defer sv.cfg.Reregister() // the directory may have a different count by now
	return k, sv.meta.Put(k)
}

// RecordWrite must be called before the first write to a replica's log is acknowledged.
func (sv *Supervisor) RecordWrite(group ident.SwarmID) error {
	k, _ := sv.meta.Get(group)
	k.Wrote = true
	return sv.meta.Put(k)
}

// ErrAccepted closes a replica so that its swarm is restarted from this node's copy.
var ErrAccepted = errors.New("the operator accepts this copy")

// ErrBestCopy is ErrAccepted without the operator, for a copy that is known to have everything that is left.
var ErrBestCopy = errors.New("the swarm restarts from this copy")

// IsFatal reports whether a replica's disk error must stop the node. Damage affects only the replica. After a
// full disk the replica is reopened, and recovers the failed write from the logs.
func IsFatal(err error) bool {
	return !errors.Is(err, fault.Corrupt) && !errors.Is(err, syscall.ENOSPC) &&
		!errors.Is(err, consensus.ErrWithdrawn)
}

// StillLeads returns a channel that receives after a second if a replica still leads although its leader
// duties ended with a transient error. No other replica would take them over.
func StillLeads(g *consensus.Group) <-chan time.Time {
	if !g.IsLeader() {
		return nil
	}
	return time.After(time.Second)
}

// ErrStopping returns the error for a request that arrives while the node stops.
func ErrStopping(op string) error { return fault.New(fault.Unavailable, op, "this node is stopping") }

// joins reports whether the node's replica of a swarm is still being added.
func (sv *Supervisor) joins(id ident.SwarmID) bool {
	d, _ := sv.cfg.View.Current()
	if d == nil {
		return false
	}
	w, ok := d.Swarm(id)
	return ok && w.Joining == sv.cfg.Self
}
