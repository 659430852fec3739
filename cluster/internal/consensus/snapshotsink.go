package consensus

import (
	"fmt"
	"hash"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/safefile"
)

// sink writes one snapshot as a copy of the state.
type sink struct {
	store      *snapshotStore
	meta       raft.SnapshotMeta
	file       *os.File
	sum, state hash.Hash // of the whole file, and of the state in it
	sent       bool      // sent by a leader
	begun      bool      // the header is written
	unchecked  int       // bytes for which space was checked
	done       bool
}

func snapshotID(m *raft.SnapshotMeta) string { return fmt.Sprintf("%020d-%020d", m.Index, m.Term) }

func (k *sink) ID() string { return snapshotID(&k.meta) }

// endAt sets the last entry of a snapshot that this replica takes itself.
func (k *sink) endAt(index, term uint64) { k.meta.Index, k.meta.Term, k.sent = index, term, false }

func (k *sink) Write(p []byte) (int, error) {
	if err := k.begin(); err != nil {
		return 0, err
	}
	n, err := k.write(p)
	k.state.Write(p[:n])
	k.meta.Size += int64(n)
	return n, err
}

func (k *sink) write(p []byte) (int, error) {
	if k.unchecked -= len(p); k.unchecked < 0 {
		k.unchecked = roomCheck
		if !k.store.disk.Spares(roomCheck) {
			return 0, disk.NoRoom("write snapshot") // the log needs the remaining space
		}
	}
	n, err := k.file.Write(p)
	k.sum.Write(p[:n])
	return n, err
}

// begin writes the header before the first byte of the state.
func (k *sink) begin() error {
	if k.begun {
		return nil
	}
	k.begun = true
	header, err := encodeSnapshotHeader(copyVersion, &k.meta)
	if err == nil {
		_, err = k.write(header)
	}
	return err
}

// Close syncs the snapshot and gives it its final name. It does nothing after Cancel or Close.
func (k *sink) Close() error {
	if k.done {
		return nil
	}
	sum := Sum{Index: k.meta.Index, Term: k.meta.Term, Size: uint64(k.meta.Size),
		Digest: [32]byte(k.state.Sum(nil))}
	err := k.begin()
	if err == nil && k.sent {
		err = k.store.checkReceived(sum)
	}
	if err == nil {
		_, err = k.file.Write(k.sum.Sum(nil))
	}
	if err == nil {
		err = k.file.Sync()
	}
	if err != nil {
		_ = k.Cancel()
		return err
	}
	k.done = true
	if err := k.file.Close(); err != nil {
		return err
	}
	if err := safefile.Rename(k.file.Name(), filepath.Join(k.store.dir, k.ID()+snapshotSuffix)); err != nil {
		return err
	}
	return k.store.add(sum, Kept{})
}

// Cancel drops the snapshot.
func (k *sink) Cancel() error {
	if k.done {
		return nil
	}
	k.done = true
	err := k.file.Close()
	if rm := os.Remove(k.file.Name()); err == nil {
		err = rm
	}
	return err
}
