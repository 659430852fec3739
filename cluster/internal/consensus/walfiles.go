package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/safefile"
)

// walFiles is a raft-wal that adds a checksum to each entry and verifies it on every read.
type walFiles struct {
	*wal.WAL
	meta *walMeta
	// closing keeps readers out of Close. raft-wal checks whether it is closed before it takes its state, and panics on the
	// state that Close leaves.
	closing sync.RWMutex
}

// openWAL opens the log in dir, creating it if necessary. vfs holds the segments; nil means the file system.
// d reserves space for them and may be nil. Errors: Corrupt (any of its files is damaged or missing).
func openWAL(dir string, segmentBytes int, log hclog.Logger, vfs types.VFS,
	d *disk.Disk) (_ *walFiles, err error) {
	defer recoverCorruption(&err)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if vfs == nil {
		vfs = machineFiles()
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
	return &walFiles{WAL: w, meta: meta}, nil
}

// FirstIndex returns the index of the first entry, or 0.
func (w *walFiles) FirstIndex() (uint64, error) {
	w.closing.RLock()
	defer w.closing.RUnlock()
	return w.WAL.FirstIndex()
}

// LastIndex returns the index of the last entry, or 0.
func (w *walFiles) LastIndex() (uint64, error) {
	w.closing.RLock()
	defer w.closing.RUnlock()
	return w.WAL.LastIndex()
}

// Close closes the log once the reads in progress have ended.
func (w *walFiles) Close() error {
	w.closing.Lock()
	defer w.closing.Unlock()
	return w.WAL.Close()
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
	// raft-wal creates the next segment in the background. If that fails, it reports only that the last one
	// is sealed, so a full disk would look like a broken one.
	if cause := w.meta.failed.Load(); cause != nil && errors.Is(err, types.ErrSealed) {
		return fmt.Errorf("begin the next segment: %w", *cause)
	}
	return err
}

// GetLog reads an entry. Errors: raft.ErrLogNotFound, Corrupt (it is damaged, or the disk cannot read it).
func (w *walFiles) GetLog(index uint64, l *raft.Log) (err error) {
	w.closing.RLock()
	defer w.closing.RUnlock()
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

// privateFiles creates files that only their owner can read, and records them in the metadata. It uses the
// disk's reserved space if necessary, because a log that cannot grow is unusable.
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
			_ = os.Remove(filepath.Join(dir, name)) // remove the partial file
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

// repairTail makes a log writable again after a crash or Close between sealing its newest segment and
// recording that in the metadata. raft-wal opens such a log without error and then rejects every write.
// Whether the seal is intact or torn cannot be determined from outside, so the entries are copied to a new
// segment, which is sealed and recorded with an empty one after it. The old file is then unlisted, and
// raft-wal deletes it on opening.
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
		return nil // the metadata is written first; raft-wal creates the file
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
		// The file of an interrupted attempt could not be deleted.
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
