package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/safefile"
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

// hosted is one replica as its keeper sees it.
type hosted interface {
	raft() *consensus.Group
	// work does the replica's duties until ctx ends.
	work(ctx context.Context)
	// current reports whether the replica has all that its group had when it was opened.
	current() bool
	// broken gets the error that the replica met when it read or wrote its own files.
	broken() <-chan error
	crash()
}

// condition is what a status says of a replica that is not whole.
type condition struct {
	what  string
	since time.Time
}

// supervise has the node's replica of a group open until ctx ends. It returns an error only if the node must not
// go on.
func (n *Node) supervise(ctx context.Context, group ident.SwarmID, open func() (hosted, error)) error {
	for pause := minOpenPause; ctx.Err() == nil; pause = min(2*pause, maxOpenPause) {
		began := time.Now()
		r, err := open()
		damaged := errors.Is(err, fault.Corrupt)
		if err == nil {
			if err = n.runReplica(ctx, group, r); err == nil {
				return nil
			}
			// What is damaged on disk shows when it is opened again; a state that is merely wrong does not.
			damaged = errors.Is(err, errDiverged) || errors.Is(err, errForked)
		}
		if time.Since(began) > time.Minute {
			pause = minOpenPause
		}
		switch {
		case errors.Is(err, fault.ErrNewer):
			return err
		case errors.Is(err, errAccepted):
			err = n.forceNewSwarm(group)
		case damaged:
			err = n.rebuild(group, err)
		}
		if err != nil && ctx.Err() == nil {
			n.cfg.Logger.Error("replica is not open", "swarm", group, "err", err)
			n.setDegraded(group, "its replica here is not open, and is tried again: "+err.Error())
		}
		retry.Wait(ctx, nil, pause)
	}
	return nil
}

// runReplica runs an open replica until ctx ends or the replica meets damage, which it returns.
func (n *Node) runReplica(ctx context.Context, group ident.SwarmID, r hosted) error {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { r.work(ctx) })
	diverged := make(chan error, 2)
	for _, watch := range []func(context.Context, ident.SwarmID, *consensus.Group) error{
		n.compare, n.watchHistory,
	} {
		running.Go(func() {
			if err := watch(ctx, group, r.raft()); err != nil {
				diverged <- err
			}
		})
	}
	look := time.NewTicker(voteCheckInterval)
	defer look.Stop()
	for whole := false; ; {
		if !whole && n.recordVote(group, r.raft()) && r.current() {
			whole = true
			look.Stop()
			if n.clearDegraded(group) {
				n.changed.Fire()
				n.cfg.Logger.Info("replica is whole again", "swarm", group)
				if err := pruneAside(n.replicaDir(group)); err != nil {
					n.cfg.Logger.Warn("damaged copies are not deleted", "swarm", group, "err", err)
				}
			}
		}
		select {
		case <-look.C:
		case err := <-r.broken():
			r.crash()
			return err
		case err := <-diverged:
			r.crash()
			return err
		case <-ctx.Done():
			return nil
		}
	}
}

// recordVote reports whether the node's replica has its vote, and remembers that it had one.
func (n *Node) recordVote(group ident.SwarmID, g *consensus.Group) bool {
	servers, _, err := g.Servers()
	self := consensus.Server{ID: n.serverOf(group)}
	if err != nil || !slices.Contains(servers, self) {
		return false
	}
	k, _ := n.replicaMeta.get(group)
	k.voter = true
	return n.replicaMeta.put(k) == nil
}

// serverOf is the present name of the node's replica of a group.
func (n *Node) serverOf(group ident.SwarmID) consensus.ServerID {
	k, _ := n.replicaMeta.get(group)
	e := directory.Node{Incarnation: n.cfg.Incarnation,
		Rebuilt: []directory.Rebuilt{{Group: group, Times: k.times}}}
	return consensus.ServerID{Node: n.id, Incarnation: e.ReplicaIncarnation(group)}
}

// prepareOpen returns the mark of a replica that is about to be opened. One that the node may have had, of which it
// has lost the mark, has the name that the directory knows, or the next if nothing is left of it.
func (n *Node) prepareOpen(group ident.SwarmID) (replicaRecord, error) {
	k, ok := n.replicaMeta.get(group)
	_, err := os.Stat(filepath.Join(n.raftDir(group), "log"))
	there := err == nil
	switch {
	case k.wrote && !there:
		return k, fault.New(fault.Corrupt, "open replica of swarm "+group.String(), "its log is gone")
	case k.rebuilt() && !n.joins(group) && !n.isDegraded(group):
		n.setDegraded(group, "its replica here was damaged and is rebuilt from the others")
	}
	if ok || !n.replicaMeta.lost {
		return k, nil
	}
	if d, _ := n.view.Current(); d != nil {
		if e, listed := d.Node(n.id); listed && e.Incarnation == n.cfg.Incarnation {
			k.times = uint16(e.ReplicaIncarnation(group))
		}
	}
	if k.wrote = there; !there {
		k.times++
		n.setDegraded(group, "its replica here was gone and is rebuilt from the others")
	}
	defer n.registration.refresh() // the directory may have been told otherwise meanwhile
	return k, n.replicaMeta.put(k)
}

// recordWrite is called before the first write to a replica's log counts.
func (n *Node) recordWrite(group ident.SwarmID) error {
	k, _ := n.replicaMeta.get(group)
	k.wrote = true
	return n.replicaMeta.put(k)
}

// rebuild gives up a replica that is damaged, for the reason why, and makes room for its successor.
func (n *Node) rebuild(group ident.SwarmID, why error) error {
	k, _ := n.replicaMeta.get(group)
	next := replicaRecord{group: group, times: k.times + 1}
	if next.times == 0 {
		return fault.New(fault.Internal, "rebuild replica of swarm "+group.String(),
			"it was rebuilt %d times, and has no further name", k.times)
	}
	// First the name: whatever happens next, the old one does not vote again.
	if err := n.replicaMeta.put(next); err != nil {
		return err
	}
	var aside string
	var err error
	switch {
	case errors.Is(why, errForked):
		aside, err = n.retire(group, forkedInfix)
	case errors.Is(why, errDiverged): // a fork within one term shows only in the state
		aside, err = n.retire(group, suspectInfix)
	default:
		aside, err = setAside(n.replicaDir(group), k.rebuilt(), n.now())
	}
	if err != nil {
		return err
	}
	left := "nothing was left of it"
	if aside != "" {
		left = "what was left of it is in " + aside
	}
	n.cfg.Logger.Error("replica is damaged, and is rebuilt from the others", "swarm", group, "err", why,
		"incarnation", n.serverOf(group).Incarnation, "aside", aside)
	n.setDegraded(group, fmt.Sprintf("its replica here was damaged and is rebuilt from the others; %s: %v",
		left, why))
	n.registration.refresh()
	return nil
}

// setAside moves a replica's directory out of the way and returns its new path, or "" if there was none. It
// may hold the last copy of acknowledged entries, so it is not deleted. An unfinished rebuild holds only
// copies, and replaces the unfinished one before it: a bad disk would otherwise fill up with them.
func setAside(dir string, unfinished bool, now time.Time) (aside string, err error) {
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if aside = dir + ".damaged-" + now.UTC().Format(asideTime); unfinished {
		aside = dir + ".damaged-0-unfinished" // sorts before all others
		err = os.RemoveAll(aside)
	}
	if err == nil {
		err = safefile.Rename(dir, aside)
	}
	if err != nil {
		return "", fault.Wrap(fault.Internal, "set damaged replica aside", err)
	}
	return aside, nil
}

// pruneAside deletes all but the newest of the copies that were set aside of the replica in dir. Call it
// only when the replica is whole again.
func pruneAside(dir string) (err error) {
	names, _ := fs.Glob(os.DirFS(filepath.Dir(dir)), filepath.Base(dir)+".damaged-*")
	for _, name := range names[:max(len(names)-1, 0)] {
		err = errors.Join(err, os.RemoveAll(filepath.Join(filepath.Dir(dir), name)))
	}
	return err
}

// replicaDir is where the node's replica of a group lies.
func (n *Node) replicaDir(group ident.SwarmID) string {
	if isDirectory(group) {
		return n.directoryDir(uint32(group) &^ refounded)
	}
	return filepath.Join(n.cfg.Dir, "swarms", group.String())
}

func isDirectory(group ident.SwarmID) bool {
	return group == ident.DirectoryGroup || group&refounded != 0
}

// raftDir is the part of it that belongs to consensus.
func (n *Node) raftDir(group ident.SwarmID) string {
	if isDirectory(group) {
		return n.replicaDir(group)
	}
	return filepath.Join(n.replicaDir(group), "raft")
}

func (n *Node) setDegraded(group ident.SwarmID, what string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.degraded[group] = condition{what, n.now()}
}

// isDegraded reports whether the node's replica of a group is not whole.
func (n *Node) isDegraded(group ident.SwarmID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, ok := n.degraded[group]
	return ok
}

// clearDegraded reports whether there was any.
func (n *Node) clearDegraded(group ident.SwarmID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	_, had := n.degraded[group]
	delete(n.degraded, group)
	return had
}

// replicaProblems says which of the node's replicas are not whole.
func (n *Node) replicaProblems() (out []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for group, t := range n.degraded {
		name := "swarm " + group.String()
		if isDirectory(group) {
			name = "directory"
		}
		out = append(out, fmt.Sprintf("%s: %s (since %s)", name, t.what, t.since.UTC().Format(time.RFC3339)))
	}
	slices.Sort(out)
	return out
}
