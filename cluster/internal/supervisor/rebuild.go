package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/safefile"
)

// LastTimes returns the highest Record.Times that the node has used for a group. The directory remembers it if the record
// was lost, or replaced by an older copy.
func (sv *Supervisor) LastTimes(group ident.SwarmID) uint16 {
	k, _ := sv.meta.Get(group)
	if d, _ := sv.cfg.View.Current(); d != nil {
		if e, listed := d.Node(sv.cfg.Self); listed && e.Incarnation == sv.cfg.Incarnation {
			return max(k.Times, uint16(e.ReplicaIncarnation(group)))
		}
	}
	return k.Times
}

var errReplaced = errors.New("its files are from before its last rebuild")

// watchName returns errReplaced once the directory lists a later name for this node's replica of it. Package swarm does the
// same for its replicas, whose names also change when they move.
func (sv *Supervisor) watchName(ctx context.Context, group ident.SwarmID, _ *consensus.Group) error {
	for IsDirectory(group) && ctx.Err() == nil {
		viewed := sv.cfg.View.Changes()
		if k, _ := sv.meta.Get(group); sv.LastTimes(group) > k.Times && !sv.IsLastCopy(group) {
			return errReplaced
		}
		select {
		case <-viewed:
		case <-ctx.Done():
		}
	}
	return nil
}

// rebuild abandons a damaged replica and prepares for its successor. why is the damage.
func (sv *Supervisor) rebuild(group ident.SwarmID, why error) error {
	k, _ := sv.meta.Get(group)
	next := Record{Group: group, Times: sv.LastTimes(group) + 1}
	if next.Times == 0 {
		return fault.New(fault.Internal, "rebuild replica of swarm "+group.String(),
			"it was rebuilt %d times, which is the limit", k.Times)
	}
	// Change the name first, so that the old one cannot vote again even after a crash.
	if err := sv.meta.Put(next); err != nil {
		return err
	}
	var aside string
	var err error
	switch {
	case errors.Is(why, ErrForked):
		aside, err = sv.retire(group, forkedInfix)
	case errors.Is(why, ErrDiverged): // a fork within one term shows only in the state
		aside, err = sv.retire(group, suspectInfix)
	default:
		aside, err = setAside(sv.ReplicaDir(group), k.Rebuilding(), sv.cfg.Clock.Now())
	}
	if err != nil {
		return err
	}
	left := "no data was left"
	if aside != "" {
		left = "the damaged copy is in " + aside
	}
	sv.cfg.Logger.Error("replica is damaged, and is rebuilt from the others", "swarm", group, "err", why,
		"incarnation", sv.ServerID(group).Incarnation, "aside", aside)
	sv.SetDegraded(group, fmt.Sprintf("its replica here was damaged and is rebuilt from the others; %s: %v",
		left, why))
	sv.cfg.Reregister()
	return nil
}

// setAside moves a replica's directory out of the way and returns its new path, or "" if there was none. It
// may hold the last copy of acknowledged entries, so it is not deleted. An unfinished rebuild holds only
// copies, and replaces the unfinished one before it: a bad disk would otherwise fill up with them.
func setAside(dir string, unfinished bool, now time.Time) (aside string, err error) {
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	aside = dir + ".damaged-" + now.UTC().Format(asideTime)
	if unfinished {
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

// pruneAside deletes all but the newest keep damaged copies of the replica in dir. Call it only once the replica has
// recovered.
func pruneAside(dir string, keep int) (err error) {
	names, _ := fs.Glob(os.DirFS(filepath.Dir(dir)), filepath.Base(dir)+".damaged-*")
	for _, name := range names[:max(len(names)-keep, 0)] {
		err = errors.Join(err, os.RemoveAll(filepath.Join(filepath.Dir(dir), name)))
	}
	return err
}

// pruneDamagedCopies deletes the damaged copies of a replica that has recovered. The newest stays for inspection
// until mail needs its space.
func (sv *Supervisor) pruneDamagedCopies(group ident.SwarmID) {
	keep := 1
	if sv.cfg.Disk.Room().Level >= disk.Low {
		keep = 0
	}
	if err := pruneAside(sv.ReplicaDir(group), keep); err != nil {
		sv.cfg.Logger.Warn("cannot delete damaged copies", "swarm", group, "err", err)
	}
}

// LastCopyAside returns the directory of the replica's copy that was set aside last, for any reason, or "".
func (sv *Supervisor) LastCopyAside(id ident.SwarmID) string {
	dir := sv.ReplicaDir(id)
	names, _ := fs.Glob(os.DirFS(filepath.Dir(dir)), filepath.Base(dir)+".*-*")
	if len(names) == 0 {
		return ""
	}
	timeOf := func(name string) string { return name[strings.Index(name, "-"):] }
	last := slices.MaxFunc(names, func(a, b string) int { return cmp.Compare(timeOf(a), timeOf(b)) })
	return filepath.Join(filepath.Dir(dir), last)
}

// LastDamagedCopy returns the directory of the replica's newest damaged copy, or "".
func (sv *Supervisor) LastDamagedCopy(id ident.SwarmID) string {
	found, err := filepath.Glob(sv.ReplicaDir(id) + ".damaged-*")
	if err != nil || len(found) == 0 {
		return ""
	}
	return slices.MaxFunc(found, cmp.Compare[string])
}

// Drop deletes a closed replica that has moved away. times names its successor on this node, if there will be
// one. A replica whose history was not verified is kept until RunSalvage has checked it.
func (sv *Supervisor) Drop(id ident.SwarmID, times uint16) error {
	if !sv.historyOf(id).verified { // it was offline, and the others may have lost its entries
		if _, err := sv.retire(id, suspectInfix); err != nil {
			return err
		}
	}
	if err := os.RemoveAll(sv.ReplicaDir(id)); err != nil {
		return fault.Wrap(fault.Internal, "delete replica of swarm "+id.String(), err)
	}
	if err := sv.meta.Put(Record{Group: id, Times: times}); err != nil {
		return err
	}
	sv.clearDegraded(id)
	sv.cfg.Logger.Info("replica has moved away", "swarm", id)
	sv.cfg.Changed.Fire()
	return nil
}
