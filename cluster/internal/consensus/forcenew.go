package consensus

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/fault"
)

// newGroupTermJump puts the term of a forced group above any that its old members may have seen.
const newGroupTermJump = 1 << 16

// ForceNewGroup makes a replica the only member of its group, under the name cfg.Self. Use it when a majority
// has lost its data, and then call Open. The new state is that of cfg.FSM plus whatever is readable of the
// snapshots and the log, which may include uncommitted entries. A log that has lost entries is set aside.
//
// Errors: Corrupt (no state is readable), Internal.
func ForceNewGroup(cfg Config) error {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return err
	}
	g := &Group{cfg: cfg}
	if err := g.forceNewGroup(); err != nil {
		return fault.Wrap(fault.KindOf(err), g.op("found anew"), err)
	}
	return nil
}

// RestoreGroup creates a replica in cfg.Dir from the state that OpenSnapshot returned, as the only member of
// its group. Errors: Corrupt, and those of ForceNewGroup.
func RestoreGroup(cfg Config, state io.Reader) error {
	if err := restore(cfg.FSM, io.NopCloser(state)); err != nil {
		return err
	}
	cfg.Mux = new(Mux) // nothing is sent
	return ForceNewGroup(cfg)
}

// ReplayLog brings cfg.FSM up to date with the closed replica in cfg.Dir, and returns the commands of all
// entries that can be read. Unless uncommitted is set, it applies only entries known to be committed.
//
// Errors: Corrupt, and those of the disk.
func ReplayLog(cfg Config, uncommitted bool) (commands [][]byte, err error) {
	limit := uint64(math.MaxUint64)
	if !uncommitted {
		limit = readCommitFile(cfg.Dir)
	}
	if err := restoreIfEmpty(cfg); err != nil {
		return nil, err
	}
	entries, err := (&Group{cfg: cfg}).replayLog(limit, os.ReadFile)
	for _, l := range entries {
		if l.Type == raft.LogCommand {
			some, _ := decodeEntry(l.Data) // not every entry has commands
			commands = append(commands, some...)
		}
	}
	return commands, err
}

// replayer returns an adapter that applies entries while Raft does not run.
func (g *Group) replayer() *adapter {
	return &adapter{fsm: g.cfg.FSM, onUndecodable: g.skipUndecodable,
		halted: func() bool { return false }, onCheck: func(*raft.Log) {},
		captured: func(chan error) {}}
}

// replayLog applies the intact entries up to limit to the FSM, and returns all intact entries.
func (g *Group) replayLog(limit uint64, readFile func(string) ([]byte, error)) (map[uint64]*raft.Log, error) {
	a, readable := g.replayer(), make(map[uint64]*raft.Log)
	if _, err := scanLog(filepath.Join(g.cfg.Dir, "log"), readFile, func(l *raft.Log) {
		l.Extensions = nil
		if had := readable[l.Index]; had == nil || l.Term >= had.Term {
			readable[l.Index] = l
		}
	}); err != nil {
		return nil, err
	}
	// The files may still hold the end of a tail that a later leader overwrote. Terms never decrease in a log.
	applied, term := a.fsm.Applied()
	for l := readable[applied+1]; l != nil && l.Index <= limit && l.Term >= term; l = readable[l.Index+1] {
		term = l.Term
		if l.Type == raft.LogCommand || l.Type == raft.LogConfiguration { // the entry types that Raft applies
			a.Apply(l)
			a.release() // a held checkpoint would block a store that has to grow
		}
	}
	return readable, nil
}

func (g *Group) forceNewGroup() (err error) {
	dirs := []string{filepath.Join(g.cfg.Dir, "snapshots"), filepath.Join(g.cfg.Dir, "log"),
		filepath.Join(g.cfg.Dir, commitFileName)}
	if err := restoreIfEmpty(g.cfg); err != nil {
		return err
	}
	readAround := func(path string) ([]byte, error) { return disk.ReadAround(path), nil }
	if _, err := g.replayLog(math.MaxUint64, readAround); err != nil {
		return err
	}
	index, term := g.cfg.FSM.Applied()
	if index == 0 {
		return fault.New(fault.Corrupt, "", "nothing of the replica can be read")
	}
	// The snapshot replaces everything else, so it must be complete before that is deleted.
	next := filepath.Join(g.cfg.Dir, "snapshots.refounded")
	if err := os.RemoveAll(next); err != nil {
		return err
	}
	if g.snaps, err = g.cfg.openSnapshots(filepath.Base(next)); err != nil {
		return err
	}
	if err := g.snapshotAlone(index, term); err != nil {
		return err
	}
	if _, complete := RemainsOf(g.cfg.Dir).Reach(index); !complete {
		aside := dirs[1] + ".damaged-" + strconv.FormatUint(uint64(g.cfg.Self.Incarnation), 10)
		if err := os.Rename(dirs[1], aside); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	for _, dir := range dirs {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	if err := os.Rename(next, dirs[0]); err != nil {
		return err
	}
	w, err := openWAL(dirs[1], g.cfg.WALSegmentBytes, newLogger(g.cfg.Logger), nil, g.cfg.Disk)
	if err != nil {
		return err
	}
	defer w.Close()
	return w.SetUint64([]byte("CurrentTerm"), term+newGroupTermJump)
}

// restoreIfEmpty restores an empty FSM from the newest intact snapshot, if there is one.
func restoreIfEmpty(cfg Config) error {
	if applied, _ := cfg.FSM.Applied(); applied > 0 {
		return nil
	}
	snaps, err := cfg.openSnapshots("snapshots")
	if err != nil {
		return err
	}
	if err := snaps.findIntact(0); err != nil {
		return err
	}
	metas, err := snaps.List()
	if err != nil || len(metas) == 0 {
		return err
	}
	_, r, err := snaps.Open(metas[0].ID)
	if err != nil {
		return err
	}
	defer r.Close()
	return restore(cfg.FSM, r)
}

// restore restores an FSM whose replica is not running.
func restore(fsm FSM, state io.ReadCloser) error {
	a := &adapter{fsm: fsm, restored: func(uint64, uint64) error { return nil }}
	return a.Restore(state)
}

// snapshotAlone writes a snapshot of the state whose only member is this replica.
func (g *Group) snapshotAlone(index, term uint64) error {
	id := g.id()
	conf := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: id,
		Address: raft.ServerAddress(id)}}}
	file, err := g.snaps.Create(raft.SnapshotVersionMax, index, term, conf, index, nil)
	if err != nil {
		return err
	}
	state, err := g.cfg.FSM.Snapshot()
	if err != nil {
		_ = file.Cancel()
		return err
	}
	defer state.Release()
	if err := (captured{Snapshot: state, index: index, term: term}).Persist(file); err != nil {
		_ = file.Cancel()
		return err
	}
	return file.Close()
}
