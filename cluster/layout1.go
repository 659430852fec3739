package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirservice"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/safefile"
)

// A data directory of the first layout is converted in three phases:
//
//  1. The converted files are written to stagedDir. The old files are only read, so after a crash the earlier
//     release still starts, and this one begins again.
//  2. Creating keptDir commits the upgrade. The old files move there and the converted ones take their place.
//     After a crash the moves resume.
//  3. keptDir is deleted when the node is ready.
//
// Swarms keep their logs. The directory's log has commands that are signed in an obsolete format, so its group
// keeps only its members and terms, and its leader restores the state from the last signed directory.
const (
	stagedDir = "upgrade"
	keptDir   = "before-upgrade"
	viewFile  = "directory.bin"
)

// isLayout1 reports whether dir has files of the first layout.
func isLayout1(dir string) bool {
	return slices.ContainsFunc(supervisor.RaftDirs(dir), consensus.IsLayout1) || layout1View(dir) != nil
}

// layout1View returns the directory that a node of protocol 1 stored in dir, or nil.
func layout1View(dir string) *directory.Signed {
	b, err := os.ReadFile(filepath.Join(dir, viewFile))
	if err != nil {
		return nil
	}
	signed, _ := directory.DecodeFormat1(b)
	return signed
}

func errLayout1(op string) error {
	return fault.Mismatch(op, "it has the layout of an earlier release: swarmd run converts it")
}

// upgrade converts one data directory.
type upgrade struct {
	cfg   Config
	pause func() error // tests only: called between steps; its error ends the upgrade as a crash would
}

func (u *upgrade) path(names ...string) string {
	return filepath.Join(u.cfg.Dir, filepath.Join(names...))
}

// steps runs each step until one fails.
func (u *upgrade) steps(steps ...func() error) error {
	for _, step := range steps {
		if u.pause != nil {
			if err := u.pause(); err != nil {
				return err
			}
		}
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (u *upgrade) run(commit func() error) error {
	if !supervisor.Exists(u.path(keptDir)) {
		signed := layout1View(u.cfg.Dir)
		var d *directory.Directory
		if signed != nil {
			d, _ = u.cfg.ClusterFile.Verify(signed) // a damaged copy is fetched again
		}
		u.cfg.Logger.Info("converting the data directory of an earlier release", "dir", u.cfg.Dir)
		if err := u.stage(signed, d); err != nil {
			return fmt.Errorf("convert %s, which is unchanged: %w", u.cfg.Dir, err)
		}
	}
	return u.steps(commit, func() error { return os.MkdirAll(u.path(keptDir), 0o700) },
		func() error { return safefile.SyncDir(u.cfg.Dir) }, u.swap)
}

// stage writes the converted files to stagedDir. d is the directory in signed, or nil.
func (u *upgrade) stage(signed *directory.Signed, d *directory.Directory) error {
	var m *supervisor.Meta
	steps := []func() error{
		func() error { return os.RemoveAll(u.path(stagedDir)) },
		func() error { return os.MkdirAll(u.path(stagedDir, "swarms"), 0o700) },
		func() error { return os.Mkdir(u.path(stagedDir, "directory"), 0o700) },
		func() (err error) {
			m, err = supervisor.CreateMeta(u.path(stagedDir))
			return err
		},
	}
	// A replica that the node should have but lacks is recorded too, and is rebuilt as a new incarnation.
	had := func(id ident.SwarmID) func() error {
		return func() error { return m.Put(supervisor.Record{Group: id, Wrote: true, Voter: true}) }
	}
	if consensus.IsLayout1(u.path("directory")) {
		steps = append(steps, had(ident.DirectoryGroup), u.stageDirectory)
	}
	for _, raft := range supervisor.RaftDirs(u.cfg.Dir) {
		name := filepath.Base(filepath.Dir(raft))
		if id, err := strconv.ParseUint(name, 10, 31); err == nil && filepath.Base(raft) == "raft" {
			steps = append(steps, had(ident.SwarmID(id)), func() error { return u.stageSwarm(name) })
		}
	}
	var view []byte // without swarms the cluster was never founded, and is founded now
	if d != nil && len(d.Swarms) > 0 {
		view = dirview.Encode(signed)
		for i := range d.Swarms {
			if slices.Contains(d.Swarms[i].Replicas, u.cfg.id()) {
				steps = append(steps, had(d.Swarms[i].ID))
			}
		}
	}
	return u.steps(append(steps, func() error { return safefile.Replace(u.path(stagedDir, viewFile), view) },
		func() error { return syncTree(u.path(stagedDir)) })...)
}

func (u *upgrade) stageDirectory() error {
	empty := func(index, term uint64) []byte {
		return dirservice.AppendPosition(dirstate.New(u.cfg.ClusterFile).Snapshot(), index, term)
	}
	return u.stageLog(u.path("directory"), u.path(stagedDir, "directory"), empty)
}

func (u *upgrade) stageSwarm(name string) error {
	from, to := u.path("swarms", name, "raft"), u.path(stagedDir, "swarms", name, "raft")
	if err := u.stageLog(from, to, nil); err != nil {
		return err
	}
	err := mailstore.Upgrade(supervisor.MailDirOf(from), supervisor.MailDirOf(to))
	if errors.Is(err, fault.Corrupt) {
		u.cfg.Logger.Warn("mailboxes are damaged, and are rebuilt from the log", "swarm", name, "err", err)
		return nil
	}
	return err
}

func (u *upgrade) stageLog(from, to string, emptyState func(index, term uint64) []byte) error {
	err := error(fault.New(fault.Corrupt, "open log", "its WAL metadata is damaged or missing"))
	if consensus.IsLayout1(from) {
		err = consensus.Upgrade(from, to, cmp.Or(u.cfg.WALSegmentBytes, consensus.DefaultSegmentBytes),
			emptyState)
	}
	if errors.Is(err, fault.Corrupt) {
		return fmt.Errorf("%w: move %s out of the data directory to rebuild it from the other replicas", err,
			from)
	}
	return err
}

// swap moves each staged file into place, after moving the file that it replaces to keptDir.
func (u *upgrade) swap() error {
	staged, err := os.ReadDir(u.path(stagedDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var steps []func() error
	for _, e := range staged {
		live := u.path(e.Name())
		if supervisor.Exists(live) {
			steps = append(steps, func() error { return safefile.Rename(live, u.path(keptDir, e.Name())) })
		}
		steps = append(steps, func() error { return safefile.Rename(u.path(stagedDir, e.Name()), live) })
	}
	return u.steps(append(steps, func() error { return os.Remove(u.path(stagedDir)) })...)
}

// syncTree makes all names below dir durable.
func syncTree(dir string) error {
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return err
		}
		return safefile.SyncDir(path)
	})
}

// finishUpgrade deletes the files of the first layout once the node is ready. Until the signers have issued a
// directory in the current format, it fails if another node runs an outdated release.
func (n *Node) finishUpgrade(ctx context.Context) error {
	cancels := filepath.Join(n.cfg.Dir, keptDir)
	for ; supervisor.Exists(cancels) && ctx.Err() == nil; retry.Wait(ctx, nil, time.Second) {
		if d, signed := n.view.Current(); signed.IsFormat1() {
			if err := refuseOutdatedPeers(ctx, &n.cfg, d); err != nil {
				return err
			}
		} else if n.Ready() == nil {
			err := os.RemoveAll(cancels)
			n.cfg.Logger.Info("upgrade is complete, and the old files are deleted", "dir", cancels, "err",
				err)
			break
		}
	}
	return nil
}
