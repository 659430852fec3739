package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// walFiles is a raft-wal whose entries carry a checksum of ours, which it checks at every read.
type walFiles struct {
	*wal.WAL
	meta *walMeta
}

// openWAL opens the log in dir, which it makes if need be. vfs: where segments lie, nil for the file system;
// d is the disk that keeps room for them, nil: none does. Errors: Corrupt (any of its files is damaged or
// gone).
func openWAL(dir string, segmentBytes int, log hclog.Logger, vfs types.VFS,
	d *disk.Disk) (_ *walFiles, err error) {
	defer recoverCorruption(&err)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if vfs == nil {
		vfs = fs.New()
	}
	meta := &walMeta{disk: d}
	vfs = privateFiles{vfs, meta}
	if err := inspect(dir, meta, true, func(int) error { return nil }); err != nil {
		return nil, err
	}
	if err := repairTail(dir, meta, vfs); err != nil {
		return nil, fmt.Errorf("repair the newest log segment: %w", err)
	}
	w, err := wal.Open(dir, wal.WithMetaStore(meta), wal.WithSegmentFiler(segment.NewFiler(dir, vfs)),
		wal.WithLogger(log),
		wal.WithSegmentSize(segmentBytes))
	if errors.Is(err, types.ErrCorrupt) {
		err = fault.Wrap(fault.Corrupt, "open log", err)
	}
	if err != nil {
		return nil, err
	}
	return &walFiles{w, meta}, nil
}

// StoreLog appends an entry.
func (w *walFiles) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries.
func (w *walFiles) StoreLogs(logs []*raft.Log) error {
	sealed := make([]*raft.Log, len(logs))
	for i, l := range logs {
		sealed[i] = addChecksum(l, logs[0].Index)
	}
	err := w.WAL.StoreLogs(sealed)
	// raft-wal begins the next segment in the background. If that fails, it says only that the last one is
	// sealed, and a full disk would pass for a broken one.
	if cause := w.meta.failed.Load(); cause != nil && errors.Is(err, types.ErrSealed) {
		return fmt.Errorf("begin the next segment: %w", *cause)
	}
	return err
}

// GetLog reads an entry. Errors: raft.ErrLogNotFound, Corrupt (it is damaged, or the disk cannot read it).
func (w *walFiles) GetLog(index uint64, l *raft.Log) (err error) {
	defer recoverCorruption(&err)
	err = w.WAL.GetLog(index, l)
	if errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, types.ErrClosed) {
		return err
	}
	if err != nil {
		return fault.Wrap(fault.Corrupt, fmt.Sprintf("read entry %d", index), err)
	}
	if l.Index != index {
		return fault.New(fault.Corrupt, fmt.Sprintf("read entry %d", index), "it is entry %d", l.Index)
	}
	_, err = verifyChecksum(l)
	return err
}

// privateFiles makes files that only their owner can read, and tells the table of them. They are made in the
// room that the disk keeps back if there is no other: a log that cannot grow is lost.
type privateFiles struct {
	types.VFS
	meta *walMeta
}

func (v privateFiles) Create(dir, name string, size uint64) (f types.WritableFile, err error) {
	defer func() { v.meta.noteFailure(err) }()
	var base, id uint64
	if _, err := fmt.Sscanf(name, "%020d-%016x.wal", &base, &id); err != nil {
		return nil, fmt.Errorf("create log segment %q: %w", name, err)
	}
	err = v.meta.disk.Create(func() error {
		if f, err = v.VFS.Create(dir, name, size); errors.Is(err, syscall.ENOSPC) {
			_ = os.Remove(filepath.Join(dir, name)) // it leaves a part
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	err = os.Chmod(filepath.Join(dir, name), 0o600)
	if err == nil {
		err = safefile.SyncDir(dir)
	}
	if err == nil {
		err = v.meta.made(id)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// repairTail makes a log writable again that ended, by a crash or just by being closed, between the sealing
// of its newest segment and the table's taking note of that. raft-wal opens such a log without complaint and
// then refuses every write, for good. It cannot be told from outside whether the seal is whole or torn. So
// what was written goes into a new segment, which is sealed and entered into the table, with an empty one
// after it. The old file is in no table then, and raft-wal deletes it when it opens.
func repairTail(dir string, meta *walMeta, vfs types.VFS) error {
	state, err := meta.Load(dir)
	if err != nil || len(state.Segments) == 0 {
		return err
	}
	tail := &state.Segments[len(state.Segments)-1]
	if !tail.SealTime.IsZero() {
		return nil
	}
	files := segment.NewFiler(dir, vfs)
	old, err := files.RecoverTail(*tail)
	if os.IsNotExist(err) {
		return nil // the table comes first: raft-wal makes the file
	}
	if err != nil {
		return err
	}
	defer old.Close()
	if sealed, _, err := old.Sealed(); err != nil || !sealed {
		return err
	}
	next := *tail
	tail.ID, tail.BaseIndex = state.NextSegmentID, tail.MinIndex
	next.ID, next.CreateTime = state.NextSegmentID+1, time.Now()
	state.NextSegmentID += 2
	if tail.MaxIndex = old.LastIndex(); tail.MaxIndex < tail.MinIndex {
		state.Segments[len(state.Segments)-1] = next // nothing was written
		return meta.CommitState(state)
	}
	if tail.IndexStart, err = rewrite(files, *tail, old); err != nil {
		return err
	}
	tail.SealTime = time.Now()
	next.BaseIndex = tail.MaxIndex + 1
	next.MinIndex, next.MaxIndex = next.BaseIndex, 0
	state.Segments = append(state.Segments, next)
	return meta.CommitState(state)
}

// rewrite copies a segment's entries into a new one, seals it, and returns where its index is.
func rewrite(files *segment.Filer, info types.SegmentInfo, from types.SegmentReader) (uint64, error) {
	var entries []types.LogEntry
	for i := info.MinIndex; i <= info.MaxIndex; i++ {
		b, err := from.GetLog(i)
		if err != nil {
			return 0, fmt.Errorf("read entry %d: %w", i, err)
		}
		entries = append(entries, types.LogEntry{Index: i, Data: append([]byte(nil), b.Bs...)})
		_ = b.Close()
	}
	info.MaxIndex = 0
	if err := files.Delete(info.BaseIndex, info.ID); err != nil && !os.IsNotExist(err) {
		// of an attempt that was cut short
		return 0, err
	}
	to, err := files.Create(info)
	if err != nil {
		return 0, err
	}
	defer to.Close()
	if err := to.Append(entries); err != nil {
		return 0, err
	}
	return to.ForceSeal()
}
