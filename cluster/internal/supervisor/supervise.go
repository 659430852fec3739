package supervisor

import (
	"context"
	"errors"
	"os"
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

// Each replica of a node, the directory's among them, opens, fails and is rebuilt by itself, while the others
// go on. One whose data is gone or damaged gives up its name and its vote: the node sets aside what is left,
// announces the replica's next incarnation in the directory, and opens an empty one. The group's leader adds
// that as a learner, gives it a vote once it has caught up, and removes the old name (reconfigure.go). If a
// majority is lost in this way there is no leader, and nothing is made from nothing: the new replicas wait.

const (
	// Between two attempts to open a replica.
	minOpenPause = 50 * time.Millisecond
	maxOpenPause = 10 * time.Second
	// voteCheckInterval is how often a replica without a vote looks whether it has got one.
	voteCheckInterval = time.Second
	// asideTime ends the name of a directory that was set aside.
	asideTime = "20060102-150405.000"
)

// Replica is one replica as its keeper sees it.
type Replica interface {
	Raft() *consensus.Group
	// Run does the replica's duties until ctx ends.
	Run(ctx context.Context)
	// CaughtUp reports whether the replica has all that its group had when it was opened.
	CaughtUp() bool
	// Failed gets the error that the replica met when it read or wrote its own files.
	Failed() <-chan error
	Crash()
}

// Supervise has the node's replica of a group open until ctx ends. It returns an error only if the node must not
// go on.
func (sv *Supervisor) Supervise(ctx context.Context, group ident.SwarmID, open func() (Replica, error),
	forceNew func() error) error {
	for pause := minOpenPause; ctx.Err() == nil; pause = min(2*pause, maxOpenPause) {
		began := time.Now()
		r, err := open()
		damaged := errors.Is(err, fault.Corrupt)
		if err == nil {
			if err = sv.runReplica(ctx, group, r); err == nil {
				return nil
			}
			// What is damaged on disk shows when it is opened again; a state that is merely wrong does not.
			damaged = errors.Is(err, ErrDiverged) || errors.Is(err, ErrForked)
		}
		if time.Since(began) > time.Minute {
			pause = minOpenPause
		}
		switch {
		case errors.Is(err, fault.ErrNewer):
			return err
		case errors.Is(err, ErrAccepted):
			err = forceNew()
		case damaged:
			err = sv.rebuild(group, err)
		}
		if err != nil && ctx.Err() == nil {
			sv.cfg.Logger.Error("replica is not open", "swarm", group, "err", err)
			sv.SetDegraded(group, "its replica here is not open, and is tried again: "+err.Error())
		}
		retry.Wait(ctx, nil, pause)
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
	diverged := make(chan error, 2)
	for _, watch := range []func(context.Context, ident.SwarmID, *consensus.Group) error{
		sv.compare, sv.watchHistory,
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
				sv.cfg.Logger.Info("replica is whole again", "swarm", group)
				if err := pruneAside(sv.ReplicaDir(group)); err != nil {
					sv.cfg.Logger.Warn("damaged copies are not deleted", "swarm", group, "err", err)
				}
			}
		}
		select {
		case <-look.C:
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

// recordVote reports whether the node's replica has its vote, and remembers that it had one.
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

// ServerID is the present name of the node's replica of a group.
func (sv *Supervisor) ServerID(group ident.SwarmID) consensus.ServerID {
	k, _ := sv.meta.Get(group)
	e := directory.Node{Incarnation: sv.cfg.Incarnation,
		Rebuilt: []directory.Rebuilt{{Group: group, Times: k.Times}}}
	return consensus.ServerID{Node: sv.cfg.Self, Incarnation: e.ReplicaIncarnation(group)}
}

// PrepareOpen returns the mark of a replica that is about to be opened. One that the node may have had, of which it
// has lost the mark, has the name that the directory knows, or the next if nothing is left of it.
func (sv *Supervisor) PrepareOpen(group ident.SwarmID) (Record, error) {
	k, ok := sv.meta.Get(group)
	_, err := os.Stat(filepath.Join(sv.RaftDir(group), "log"))
	there := err == nil
	switch {
	case k.Wrote && !there:
		return k, fault.New(fault.Corrupt, "open replica of swarm "+group.String(), "its log is gone")
	case k.Rebuilding() && !sv.joins(group) && !sv.IsDegraded(group):
		sv.SetDegraded(group, "its replica here was damaged and is rebuilt from the others")
	}
	if ok || !sv.meta.lost {
		return k, nil
	}
	if d, _ := sv.cfg.View.Current(); d != nil {
		if e, listed := d.Node(sv.cfg.Self); listed && e.Incarnation == sv.cfg.Incarnation {
			k.Times = uint16(e.ReplicaIncarnation(group))
		}
	}
	if k.Wrote = there; !there {
		k.Times++
		sv.SetDegraded(group, "its replica here was gone and is rebuilt from the others")
	}
	defer sv.cfg.Reregister() // the directory may have been told otherwise meanwhile
	return k, sv.meta.Put(k)
}

// RecordWrite is called before the first write to a replica's log counts.
func (sv *Supervisor) RecordWrite(group ident.SwarmID) error {
	k, _ := sv.meta.Get(group)
	k.Wrote = true
	return sv.meta.Put(k)
}

// ErrAccepted makes a replica's keeper found the swarm anew from its copy.
var ErrAccepted = errors.New("the operator accepts this copy")

// IsFatal reports whether an error that a replica met on its disk ends the node. Damage is the replica's
// own, and one that found no room is opened again: what it could not write is in the logs.
func IsFatal(err error) bool {
	return !errors.Is(err, fault.Corrupt) && !errors.Is(err, syscall.ENOSPC)
}

// StillLeads returns a channel that gets a value after a second if a replica leads, though its duties have
// ended: something failed for a moment, and nobody else takes them over.
func StillLeads(g *consensus.Group) <-chan time.Time {
	if !g.IsLeader() {
		return nil
	}
	return time.After(time.Second)
}

// ErrStopping is what a request meets while Run ends.
func ErrStopping(op string) error { return fault.New(fault.Unavailable, op, "this node is stopping") }

// joins reports whether the node gets its replica of a swarm just now.
func (sv *Supervisor) joins(id ident.SwarmID) bool {
	d, _ := sv.cfg.View.Current()
	if d == nil {
		return false
	}
	w, ok := d.Swarm(id)
	return ok && w.Joining == sv.cfg.Self
}
