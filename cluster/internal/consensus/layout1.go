package consensus

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/starling-swarm/starling/internal/fault"
)

// upgradeBatch is how many bytes of entries Upgrade writes with one sync.
const upgradeBatch = 1 << 20

// IsLayout1 reports whether the replica in dir has the first layout, whose log table is a bbolt file and whose
// entries have no checksums.
func IsLayout1(dir string) bool {
	const magicAt, magic = 16, 0xed0cdaed // of each of bbolt's two meta pages
	f, err := os.Open(filepath.Join(dir, "log", walMetaFile))
	if err != nil {
		return false
	}
	defer f.Close()
	return slices.ContainsFunc([]int{0, os.Getpagesize()}, func(page int) bool {
		var b [4]byte
		_, err := f.ReadAt(b[:], int64(page+magicAt))
		return err == nil && binary.NativeEndian.Uint32(b[:]) == magic
	})
}

// Upgrade copies the replica of the first layout in from into the new directory to, and does not change
// from. Every entry keeps its index and term, and the replica keeps its vote, so Raft decides as after any
// restart which entries are committed.
//
// If emptyState is not nil, the group keeps its members and loses its state: commands become no-ops, and
// snapshots hold what emptyState returns for their last entry.
//
// Errors: Corrupt, and those of the disk.
func Upgrade(from, to string, segmentBytes int, emptyState func(index, term uint64) []byte) (err error) {
	defer recoverCorruption(&err)
	// Opening a log or listing snapshots may repair them, so both are read from a copy.
	scratch := filepath.Join(to, "layout1")
	if err := os.MkdirAll(scratch, 0o700); err != nil {
		return err
	}
	if err := os.CopyFS(scratch, os.DirFS(from)); err != nil {
		return err
	}
	if err := upgradeLog(scratch, to, segmentBytes, emptyState != nil); err != nil {
		return err
	}
	if err := upgradeSnapshots(scratch, to, emptyState); err != nil {
		return err
	}
	return os.RemoveAll(scratch)
}

func upgradeLog(from, to string, segmentBytes int, dropCommands bool) (err error) {
	old, err := wal.Open(filepath.Join(from, "log"), wal.WithLogger(hclog.NewNullLogger()))
	if err != nil {
		return fault.Wrap(fault.Corrupt, "open log", err)
	}
	defer old.Close()
	w, err := openWAL(filepath.Join(to, "log"), segmentBytes, hclog.NewNullLogger(), nil, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	if err := upgradeVote(old, w); err != nil {
		return err
	}
	first, firstErr := old.FirstIndex()
	last, lastErr := old.LastIndex()
	if err := errors.Join(firstErr, lastErr); err != nil {
		return err
	}
	var batch []*raft.Log
	for index, size := max(first, 1), 0; index <= last; index++ {
		l := new(raft.Log)
		if err := old.GetLog(index, l); err != nil || l.Index != index {
			return fault.New(fault.Corrupt, "read log", "entry %d is damaged (%v)", index, err)
		}
		switch {
		case l.Type == raft.LogConfiguration:
			l.Data = raft.EncodeConfiguration(upgradeMembers(raft.DecodeConfiguration(l.Data)))
		case l.Type == raft.LogCommand && dropCommands:
			l.Type, l.Data = raft.LogNoop, nil
		}
		batch = append(batch, l)
		if size += len(l.Data); size >= upgradeBatch || index == last {
			if err := w.StoreLogs(batch); err != nil {
				return err
			}
			batch, size = nil, 0
		}
	}
	return nil
}

// upgradeVote copies the term and the last vote, under the keys that Raft uses.
func upgradeVote(from, to raft.StableStore) error {
	for _, key := range []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"} {
		value, err := from.Get([]byte(key))
		if err != nil {
			return fault.Wrap(fault.Corrupt, "read "+key, err)
		}
		if len(value) == 0 {
			continue
		}
		if key == "LastVoteCand" {
			value = []byte(upgradeID(raft.ServerID(value)))
		}
		if err := to.Set([]byte(key), value); err != nil {
			return err
		}
	}
	return nil
}

// upgradeID moves the node's incarnation to the upper half of the replica's, whose lower half counts
// rebuilds.
func upgradeID(text raft.ServerID) raft.ServerID {
	id, err := ParseServerID(string(text))
	if err != nil {
		return text
	}
	id.Incarnation <<= 16
	return raft.ServerID(id.String())
}

func upgradeMembers(c raft.Configuration) raft.Configuration {
	for i := range c.Servers {
		s := &c.Servers[i]
		s.ID = upgradeID(s.ID)
		s.Address = raft.ServerAddress(s.ID)
	}
	return c
}

// upgradeSnapshots copies the newest snapshot that is intact. The log reaches back to it.
func upgradeSnapshots(from, to string, emptyState func(index, term uint64) []byte) error {
	old, err := openSnapshots(filepath.Join(from, "snapshots"), nil)
	if err != nil {
		return err
	}
	store, err := openSnapshots(filepath.Join(to, "snapshots"), nil)
	if err == nil {
		err = old.findIntact(0)
	}
	if err != nil {
		return err
	}
	metas, err := old.List()
	if err != nil || len(metas) == 0 {
		return err
	}
	m, state, err := old.Open(metas[0].ID)
	if err != nil {
		return err
	}
	defer state.Close()
	var prefix [snapshotPrefix]byte
	if _, err := io.ReadFull(state, prefix[:]); err != nil {
		return fault.Wrap(fault.Corrupt, "read snapshot", err)
	}
	file, err := store.Create(m.Version, m.Index, m.Term, upgradeMembers(m.Configuration),
		m.ConfigurationIndex, nil)
	if err != nil {
		return err
	}
	if _, err = file.Write(prefix[:]); err == nil && emptyState != nil {
		_, err = file.Write(emptyState(binary.BigEndian.Uint64(prefix[:]),
			binary.BigEndian.Uint64(prefix[8:])))
	} else if err == nil {
		_, err = io.Copy(file, state)
	}
	if err != nil {
		return errors.Join(err, file.Cancel())
	}
	return file.Close()
}
